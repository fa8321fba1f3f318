/** A validation error at one key. */
export interface Problem {
  /** The path of the key; empty for the whole file. */
  readonly path: readonly string[];
  /** What is wrong and what was expected; starts in lower case, without the path. */
  readonly message: string;
  /** The line number, if it cannot be derived from the path, as for a syntax error. */
  readonly line?: number;
  /** Column in that line, counted from 1. */
  readonly column?: number;
  /** Replaces `path` in messages if one of its names may be a misplaced secret. */
  readonly shownPath?: readonly string[];
}

/** A path as it is written in messages and in the documentation: `listeners.mqtt.addr`. */
export function dotted(path: readonly string[]): string {
  return path.join(".");
}
