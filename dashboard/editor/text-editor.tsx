import type { RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { ApiSchemas } from "../../src/http/api-types.ts";
import { parseJson } from "../../src/base/exact-json.ts";
import { Problem } from "../ui/problem.tsx";
import { useRequest } from "../api/request.ts";
import { call, putFile } from "../api/client.ts";
import { draftOf, dropDraft, keepDraft, savedDraft } from "./drafts.ts";
import { payloadText } from "../ui/format.ts";
import { texts } from "./texts.ts";

/** The result of validating and dry-running unsaved content. */
interface Draft<Tried> {
  readonly problem: string;
  readonly results: readonly Tried[];
}

type TriedMessage = TriedRule | TriedFlow;

type TriedRule = ApiSchemas["RuleDraft"]["results"][number];

type TriedFlow = ApiSchemas["FlowDraft"]["results"][number];

/** Debounce delay between the last keystroke and validation. */
const debounceMilliseconds = 250;

/** The dry run is repeated at this interval to pick up new messages. */
const refreshMilliseconds = 2000;

interface EditorProps {
  readonly name: string;
  readonly onClose: () => void;
}

/** Edits a rule's expressions. */
export function RuleEditor({ name, onClose }: EditorProps) {
  const labels = texts();
  const path = `rules/${encodeURIComponent(name)}`;
  const outcomeOf = ({ result, output, problem }: TriedRule): string => {
    const made = output === null || result !== "changed" ? "" : `: ${output.topic} ${payloadText(output.payload)}`;
    return `${labels.results[result as keyof typeof labels.results]}${made}${problem === "" ? "" : ` (${problem})`}`;
  };
  return <Editor title={`${labels.rule}: ${name}`} path={path} file="expressions" {...{ outcomeOf, onClose }} />;
}

/** Edits a flow's definition. */
export function FlowEditor({ name, onClose }: EditorProps) {
  const labels = texts();
  const path = `flows/${encodeURIComponent(name)}`;
  const outcomeOf = ({ steps, rows, problem, log }: TriedFlow): string => {
    const noOutput = problem === null ? labels.filtered : labels.noOutput;
    return [
      ...steps.map((step) => `${step.name}: ${step.payloads.length === 0 ? noOutput : step.payloads.join(" ")}`),
      ...log,
      ...rows.map((row) => `→ ${JSON.stringify(row)}`),
      ...(problem === null ? [] : [`${labels.deadLetter}: ${problem}`]),
    ].join("\n");
  };
  return <Editor title={`${labels.flow}: ${name}`} path={path} file="definition" {...{ outcomeOf, onClose }} />;
}

interface TextProps<Tried> {
  readonly title: string;
  /** The API path of the rule or flow. */
  readonly path: string;
  /** The path segment of the file. */
  readonly file: string;
  readonly outcomeOf: (tried: Tried) => string;
  readonly onClose: () => void;
}

/** Focuses the field once it is enabled. The returned function restores the previous focus. */
function useFocus(isUsable: boolean): readonly [RefObject<HTMLTextAreaElement | null>, () => void] {
  const field = useRef<HTMLTextAreaElement>(null);
  const [before] = useState(() => document.activeElement);
  useEffect(() => {
    if (isUsable) field.current?.focus();
  }, [isUsable]);
  const restore = (): void => {
    if (before instanceof HTMLElement) before.focus();
  };
  return [field, restore];
}

/** A YAML editor that validates while the user types and dry-runs the content on live messages. */
function Editor<Tried extends TriedMessage>({ title, path, file, outcomeOf, onClose }: TextProps<Tried>) {
  const labels = texts();
  const [text, setText] = useState<string | null>(null);
  const [draft, setDraft] = useState<Draft<Tried> | null>(null);
  const [isSaved, setSaved] = useState(false);
  const [, failure, ask] = useRequest<void>();
  /** Tracked separately, so that a successful validation does not clear a save error. */
  const [, refusal, keep] = useRequest<void>();
  /** The last known content of the file. */
  const saved = useRef<string | null>(null);
  const read = async (): Promise<void> => {
    saved.current = (await call<{ readonly text: string }>(`${path}/${file}`)).text;
    setText(draftOf(path)?.text ?? saved.current);
  };
  const [area, restoreFocus] = useFocus(text !== null);
  const close = (): void => {
    if (text !== saved.current && !confirm(labels.reallyClose)) return;
    dropDraft(path);
    restoreFocus();
    onClose();
  };
  useEffect(() => ask(read()), [path]);
  useEffect(() => {
    if (text === null) return;
    let isCurrent = true;
    const check = async (): Promise<void> => {
      const answer = await call<Draft<Tried>>(`${path}/try`, "POST", { text }, parseJson);
      // Invalid content is not run, so keep the previous results.
      if (isCurrent)
        setDraft((before) => (answer.problem === "" ? answer : { ...answer, results: before?.results ?? [] }));
    };
    const soon = setTimeout(() => ask(check()), debounceMilliseconds);
    const again = setInterval(() => ask(check()), refreshMilliseconds);
    return () => {
      isCurrent = false;
      clearTimeout(soon);
      clearInterval(again);
    };
  }, [text]);
  const save = async (content: string | File): Promise<void> => {
    await putFile(`${path}/file`, content);
    if (typeof content === "string") {
      saved.current = content;
      setSaved(savedDraft(path, { text: content, tag: "" }));
    } else {
      dropDraft(path);
      setSaved(true);
    }
  };
  const upload = async (chosen: File | undefined): Promise<void> => {
    if (chosen === undefined) return;
    await save(chosen);
    ask(read());
  };
  const error = draft?.problem ?? "";
  return (
    <form
      class="card"
      onSubmit={(event) => {
        event.preventDefault();
        keep(save(text ?? ""));
      }}
      onKeyDown={({ key, isComposing }) => {
        // During IME composition, Escape only closes the candidate list.
        if (key === "Escape" && !isComposing) close();
      }}
    >
      <h2>{title}</h2>
      <label>
        {labels.text}
        <textarea
          ref={area}
          rows={10}
          spellcheck={false}
          disabled={text === null}
          value={text ?? ""}
          onInput={({ currentTarget }) => {
            setSaved(false);
            setText(currentTarget.value);
            if (currentTarget.value === saved.current) dropDraft(path);
            else keepDraft(path, { text: currentTarget.value, tag: "" });
          }}
        />
      </label>
      {(isSaved || draft !== null) && (
        <p role="status" class={error === "" ? "quiet" : "condition bad"}>
          {error === "" ? (isSaved ? labels.inUseNow : labels.noErrors) : error}
        </p>
      )}
      <Problem text={refusal ?? failure} />
      {text === null && failure !== null && (
        <label>
          {labels.replaceByFile}
          <input type="file" onChange={({ currentTarget }) => keep(upload(currentTarget.files?.[0]))} />
        </label>
      )}
      <div class="row">
        <button type="submit" disabled={draft === null || error !== ""}>
          {labels.save}
        </button>
        <button type="button" onClick={close}>
          {labels.close}
        </button>
      </div>
      <DryRunResults results={draft?.results ?? []} outcomeOf={outcomeOf} />
    </form>
  );
}

/** Shows the dry-run results for recent messages. */
function DryRunResults<Tried extends TriedMessage>({
  results,
  outcomeOf,
}: Pick<TextProps<Tried>, "outcomeOf"> & Pick<Draft<Tried>, "results">) {
  const labels = texts();
  return (
    <>
      <h2>{labels.dryRun}</h2>
      {results.length === 0 ? (
        <p class="quiet">{labels.noneTried}</p>
      ) : (
        <div class="wide">
          <table>
            <thead>
              <tr>
                <th scope="col">{labels.topic}</th>
                <th scope="col">{labels.payload}</th>
                <th scope="col">{labels.result}</th>
              </tr>
            </thead>
            <tbody>
              {results.toReversed().map((message, index) => (
                <tr key={index}>
                  <th scope="row">{message.topic}</th>
                  <td>{payloadText(message.payload)}</td>
                  <td class="lines">{outcomeOf(message)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}
