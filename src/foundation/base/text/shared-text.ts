/** A text that all nodes of a cluster read, and replace by compare-and-swap. */
export interface SharedText {
  /** Returns null for the text if it does not exist. */
  read(): Promise<{ readonly text: string | null; readonly version: string }>;
  /** Returns false, and changes nothing, if the text no longer has that version. */
  replace(version: string, text: string): Promise<boolean>;
}

/** Reads a shared text as JSON. Returns `initial` if the text does not exist. */
export async function readShared<Value>(shared: SharedText, initial: Value): Promise<Value> {
  const { text } = await shared.read();
  return text === null ? initial : (JSON.parse(text) as Value);
}

/**
 * Changes a shared text as JSON.
 * @param change runs again after a concurrent change, and may then see its own result. It throws to change nothing.
 */
export async function updateShared<Value>(
  shared: SharedText,
  initial: Value,
  change: (before: Value) => Value,
): Promise<void> {
  for (;;) {
    const { text, version } = await shared.read();
    const next = JSON.stringify(change(text === null ? initial : (JSON.parse(text) as Value)));
    if (next === text || (await shared.replace(version, next))) return;
  }
}
