/** A call into the runtime costs more than a few dozen byte stores. */
const copiedByLoop = 48;

/** Copies `source[start..end)` to `target[at]` and returns the end offset. Optimized for short ranges. */
// oxlint-disable-next-line max-params -- an object for each call would cost what this saves
export function copyBytes(target: Buffer, at: number, source: Buffer, start: number, end: number): number {
  const length = end - start;
  if (length <= copiedByLoop) {
    for (let index = 0; index < length; index++) target[at + index] = source[start + index] as number;
  } else {
    source.copy(target, at, start, end);
  }
  return at + length;
}

/** Writes UTF-8 and returns the end offset. `target` must be large enough. Optimized for short ASCII strings. */
export function writeShortText(target: Buffer, at: number, text: string): number {
  const { length } = text;
  if (length > copiedByLoop) return at + target.write(text, at, "utf8");
  for (let index = 0; index < length; index++) {
    const code = text.charCodeAt(index);
    if (code > 0x7f) return at + target.write(text, at, "utf8");
    target[at + index] = code;
  }
  return at + length;
}

/** True if `source[start..end)` equals `known`. For a short range, a loop is faster than a call into the runtime. */
export function equalsRange(known: Buffer, source: Buffer, start: number, end: number): boolean {
  let index = end - start;
  if (known.length !== index) return false;
  while (index > 0 && known[index - 1] === source[start + index - 1]) index--;
  return index === 0;
}
