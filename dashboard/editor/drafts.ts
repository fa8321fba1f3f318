import { useState } from "preact/hooks";

/** Unsaved editor content. */
interface Draft {
  readonly text: string;
  /** The ETag of the edited version. Empty if the API provides none. */
  readonly tag: string;
}

/**
 * Drafts by API path. They survive navigation to another page or file. They must stay in memory, and never go into
 * browser storage, because they can contain secrets.
 */
const drafts = new Map<string, Draft>();

export function draftOf(path: string): Draft | undefined {
  return drafts.get(path);
}

export function keepDraft(path: string, draft: Draft): void {
  drafts.set(path, draft);
}

/** Discards a draft. */
export function dropDraft(path: string): void {
  drafts.delete(path);
}

/** Like `useState`, for JSON input that is kept as a draft. With a path of null, nothing is kept. */
export function useDraftState<Value>(path: string | null, initial: Value): readonly [Value, (value: Value) => void] {
  const [value, setValue] = useState(() => {
    const kept = path === null ? undefined : drafts.get(path);
    return kept === undefined ? initial : (JSON.parse(kept.text) as Value);
  });
  const update = (next: Value): void => {
    setValue(next);
    if (path === null) return;
    const text = JSON.stringify(next);
    if (text === JSON.stringify(initial)) drafts.delete(path);
    else drafts.set(path, { text, tag: "" });
  };
  return [value, update];
}

/** Discards a draft, and the drafts at the paths below it. */
export function dropDraftTree(path: string): void {
  for (const each of drafts.keys()) if (each === path || each.startsWith(`${path}/`)) drafts.delete(each);
}

/** Marks content as saved. Returns false if the user kept typing during the save; those edits remain a draft. */
export function savedDraft(path: string, { text, tag }: Draft): boolean {
  const draft = drafts.get(path);
  const isAll = draft === undefined || draft.text === text;
  if (isAll) drafts.delete(path);
  else drafts.set(path, { text: draft.text, tag });
  return isAll;
}

/** Discards all drafts, because a different user may log in next. */
export function dropAllDrafts(): void {
  drafts.clear();
}

// Makes the browser ask for confirmation before leaving.
addEventListener("beforeunload", (event) => {
  if (drafts.size > 0) event.preventDefault();
});
