// The state of a flow or rule while it is edited. The broker converts between YAML and values, so the dashboard needs
// no YAML library, and a form edit keeps the file's comments.
import { useEffect, useRef, useState } from "preact/hooks";
import { parseJson } from "../../src/foundation/base/text/exact-json.ts";
import type { ApiSchemas } from "../../src/admin/http/api-types.ts";
import { call, readText } from "../api/client.ts";
import { usePoll } from "../api/poll.ts";
import type { Failure } from "../api/request.ts";
import type { FormProblem, Values } from "../forms/schema.ts";
import { useDebounced } from "../ui/debounce.ts";
import { draftOf, dropDraft, dropDraftTree, keepDraft } from "./drafts.ts";

/** Unsaved content. While `values` is set, it replaces the values of `text`. */
export interface Content {
  readonly text: string;
  readonly values?: Values;
}

/** A saved file and its version. */
export interface Saved {
  readonly text: string;
  readonly tag: string;
}

/** The broker's validation and dry run of a draft. */
export interface Preview<Result> extends Required<Content> {
  readonly problem: string;
  readonly errors: readonly FormProblem[];
  readonly results: readonly Result[];
}

/** Identifies what is edited. */
export interface DraftOptions {
  readonly collection: "flows" | "rules";
  /** Null for a new definition. */
  readonly name: string | null;
  readonly saved: Saved;
  readonly mode: "form" | "yaml";
  /** Further fields of the preview request. */
  readonly extra: Values;
  /** The values that a new definition starts with. */
  readonly example: Values;
}

/** The result of {@link useDefinitionDraft}. */
export interface DefinitionDraft<Result> {
  readonly content: Content;
  readonly tag: string;
  readonly isDirty: boolean;
  /** The latest preview, which may belong to earlier content. */
  readonly preview: Preview<Result> | null;
  readonly isPreviewCurrent: boolean;
  /** The results for the latest content that was valid. */
  readonly results: readonly Result[];
  readonly failure: Failure | null;
  /** True if the form cannot open because the YAML has a syntax error. */
  readonly isUnparsable: boolean;
  readonly edit: (change: Partial<Content>) => void;
  /** Bases the draft on another version of the file. */
  readonly rebase: (saved: Saved, options: { readonly keepsEdits: boolean }) => void;
  readonly discard: () => void;
}

const previewMilliseconds = 1000;

export function definitionPath(collection: string, name: string): string {
  return `${collection}/${encodeURIComponent(name)}/definition`;
}

/** The path of a definition's draft. Drafts at the paths below it are discarded with the definition's draft. */
export function draftPath(collection: DraftOptions["collection"], name: string | null): string {
  return `${collection}/${encodeURIComponent(name ?? "")}`;
}

/** Reads the file of a flow or rule. */
export async function readSaved(collection: DraftOptions["collection"], name: string): Promise<Saved> {
  const response = await readText(definitionPath(collection, name));
  // A proxy that compresses the response makes its ETag weak, or appends the encoding.
  const { text = "", tag = /"([\w-]{22})/.exec(response.tag)?.[1] ?? "" } = JSON.parse(response.text) as Partial<Saved>;
  return { text, tag };
}

/** The schemas of flows, connections and rules, or null while they load. */
export function useSchemas(): {
  readonly data: ApiSchemas["DefinitionSchemas"] | null;
  readonly problem: Failure | null;
} {
  return usePoll(() => call<ApiSchemas["DefinitionSchemas"]>("definitions/schemas"), null);
}

/** Keeps the content across navigation, previews it continuously, and converts it when the mode changes. */
export function useDefinitionDraft<Result>(options: DraftOptions): DefinitionDraft<Result> {
  const { collection, name, saved, mode, extra, example } = options;
  const key = draftPath(collection, name);
  const [state, setState] = useState(() => {
    const kept = draftOf(key);
    if (kept !== undefined) return { content: JSON.parse(kept.text) as Content, tag: kept.tag, isDirty: true };
    const content: Content = name === null ? { text: "", values: example } : { text: saved.text };
    return { content, tag: saved.tag, isDirty: false };
  });
  const { content, tag, isDirty } = state;
  const needsConversion = (mode === "form") === (content.values === undefined);
  const current = JSON.stringify({ ...content, ...extra, ...(name === null ? {} : { name }), wait: false });
  const debounced = useDebounced(current, 250);
  const request = needsConversion ? current : debounced;
  const load = async (): Promise<Preview<Result>> => {
    const text = await call<string>(`${collection}/try`, "POST", JSON.parse(request), (body) => body);
    // Rows show large integers exactly.
    return { ...(JSON.parse(text) as Preview<Result>), results: (parseJson(text) as Preview<Result>).results };
  };
  const { data, problem: failure } = usePoll(load, previewMilliseconds, [request]);
  const latest = useRef<{ preview: Preview<Result> | null; results: readonly Result[] }>({
    preview: null,
    results: [],
  });
  if (data !== null)
    latest.current = { preview: data, results: data.problem === "" ? data.results : latest.current.results };
  const isUnparsable =
    needsConversion &&
    mode === "form" &&
    data !== null &&
    Object.keys(data.values).length === 0 &&
    /^\s*[^\s#]/m.test(data.text);
  useEffect(() => {
    if (!needsConversion || data === null || isUnparsable) return;
    setState({ ...state, content: mode === "form" ? { text: data.text, values: data.values } : { text: data.text } });
  }, [needsConversion, data]);
  const update = (next: typeof state): void => {
    setState(next);
    if (next.isDirty) keepDraft(key, { text: JSON.stringify(next.content), tag: next.tag });
    else dropDraft(key);
  };
  return {
    content,
    tag,
    isDirty,
    failure,
    isUnparsable,
    ...latest.current,
    isPreviewCurrent: data !== null && request === current,
    edit(change) {
      const next = { ...content, ...change };
      update({ content: next, tag, isDirty: next.values !== undefined || next.text !== saved.text });
    },
    rebase: (to, { keepsEdits }) =>
      update({ content: keepsEdits ? content : { text: to.text }, tag: to.tag, isDirty: keepsEdits }),
    discard: () => dropDraftTree(key),
  };
}
