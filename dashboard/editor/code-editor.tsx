import { useEffect, useRef, useState } from "preact/hooks";
import "./code-editor.css";
import type { EditorHandle } from "./code-mirror.ts";

/** The props of {@link CodeEditor}. */
export interface CodeEditorProps {
  /** The accessible name. */
  readonly label: string;
  readonly value: string;
  readonly onChange: (text: string) => void;
  /** Default: plain text in which `#` starts a comment. */
  readonly language?: "yaml" | "json";
  /** An error message. If it contains "line N", that line is marked. */
  readonly problem?: string | null | undefined;
  readonly isReadOnly?: boolean;
  readonly autofocus?: boolean;
}

/**
 * A text editor with line numbers and highlighting. CodeMirror loads on first use; if that fails, a plain text area
 * takes its place. Tab leaves the editor, so it is no keyboard trap.
 */
export function CodeEditor(props: CodeEditorProps) {
  const { label, value, onChange, problem, isReadOnly = false } = props;
  const parent = useRef<HTMLDivElement>(null);
  const latest = useRef(props);
  latest.current = props;
  const [editor, setEditor] = useState<EditorHandle | "failed" | null>(null);
  useEffect(() => {
    let handle: EditorHandle | null = null;
    import("./code-mirror.ts").then(
      ({ openEditor }) => {
        if (parent.current === null) return;
        handle = openEditor(parent.current, { ...latest.current, onChange: (text) => latest.current.onChange(text) });
        setEditor(handle);
      },
      () => setEditor("failed"),
    );
    return () => handle?.close();
  }, []);
  useEffect(() => {
    if (editor !== "failed") editor?.update(latest.current);
  }, [editor, label, value, problem, isReadOnly]);
  if (editor !== "failed") return <div ref={parent} class="code-editor" />;
  return (
    <textarea
      class="code-editor mono"
      aria-label={label}
      spellcheck={false}
      readOnly={isReadOnly}
      value={value}
      onInput={({ currentTarget }) => onChange(currentTarget.value)}
    />
  );
}
