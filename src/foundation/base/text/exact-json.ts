/** Reads and writes JSON without changing numbers that a double cannot hold. */

/** `JSON.rawJSON` is missing in the type declarations of ES2024. */
const { rawJSON } = JSON as unknown as { readonly rawJSON: (text: string) => unknown };

/** Longer integers are not converted to `bigint`, because the conversion takes more than linear time. */
const integerPattern = /^-?\d{1,1000}$/;

/**
 * A JSON number that a double would change: an integer beyond 2^53, a long decimal, or a number such as 1e400.
 * `JSON.stringify` writes it with its original digits.
 */
export class ExactNumber {
  /** The number in JSON syntax. */
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  /** The value, if the number is written as an integer; otherwise null. */
  toBigInt(): bigint | null {
    return integerPattern.test(this.text) ? BigInt(this.text) : null;
  }

  /** The nearest double, which may be infinite. */
  toNumber(): number {
    return Number(this.text);
  }

  toString(): string {
    return this.text;
  }

  toJSON(): unknown {
    return rawJSON(this.text);
  }
}

// A double holds every number with at most 15 digits and an exponent of at most two digits. These are two patterns
// without counts because V8 then skips through a text, which is five times as fast.
const longDigitRun = new RegExp(String.raw`[\d.]`.repeat(16));
const longExponent = /\d[eE][+-]?\d\d\d/;

/** False if `JSON.parse` reads all numbers in a JSON string without loss. */
export function mayHaveExactNumbers(text: string): boolean {
  return longDigitRun.test(text) || longExponent.test(text);
}

/** In valid JSON: a string, or a number with many digits or a long exponent. */
const stringOrLongNumber =
  /"[^"\\]*(?:\\.[^"\\]*)*"|(?<![\d.eE+-])-?(?:[\d.]{16,}(?:[eE][+-]?\d+)?|[\d.]+[eE][+-]?\d{3,})/g;

function quoteIfInexact(token: string): string {
  if (token.startsWith('"')) return token;
  const value = Number(token);
  const isExact = String(value) === token && (Math.abs(value) <= Number.MAX_SAFE_INTEGER || token.includes("e"));
  return isExact ? token : `"${token}"`;
}

/** Changes `value` in place. @param quoted the same document, with the inexact numbers as strings */
function withExactNumbers(value: unknown, quoted: unknown): unknown {
  if (typeof value === "number" && typeof quoted === "string") return new ExactNumber(quoted);
  if (typeof value !== "object" || value === null) return value;
  const members = value as Record<string | number, unknown>;
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    members[key] = withExactNumbers(members[key], (quoted as typeof members)[key]);
  }
  return value;
}

/**
 * Like `JSON.parse`, but returns an {@link ExactNumber} for each number that a double would change. It parses such a
 * text twice: a reviver with source access would block a thread ten times as long.
 * @throws SyntaxError the text is not JSON
 */
export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  if (!mayHaveExactNumbers(text)) return value;
  const quoted = text.replaceAll(stringOrLongNumber, quoteIfInexact);
  return quoted.length === text.length ? value : withExactNumbers(value, JSON.parse(quoted));
}

/** Like `JSON.stringify`, but writes a `bigint` as a number. */
export function stringifyJson(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    // A replacer is slow, so it is used only after a failure. Any other cause fails again.
    return JSON.stringify(value, (_key, inner: unknown) =>
      typeof inner === "bigint" ? rawJSON(String(inner)) : inner,
    );
  }
}

/** True for a JSON object, not for a list or null. */
export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof ExactNumber);
}
