/** Unsaved editor content. */
interface Draft {
  readonly text: string;
  /** The ETag of the edited version. Empty if the API provides none. */
  readonly tag: string;
}

/** Drafts by API path. They survive navigation to another page or file. */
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
