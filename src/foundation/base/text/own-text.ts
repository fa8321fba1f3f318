/** A substring may keep a parent string of up to this length alive. */
const wholeMax = 256;

/** Returns a substring that is safe to keep. In V8 a substring is a view that keeps its parent in memory. */
export function ownText(part: string, whole: string): string {
  return whole.length > wholeMax ? Buffer.from(part).toString() : part;
}
