// Sizes and durations that are written with a unit, such as `10MB` and `1h30m`.

const [second, day] = [1e6, 86_400e6];
const microseconds = {
  us: 1,
  ms: 1000,
  s: second,
  m: 60 * second,
  min: 60 * second,
  h: 3600 * second,
  d: day,
  w: 7 * day,
};
const binary = { b: 1, kib: 2 ** 10, mib: 2 ** 20, gib: 2 ** 30, tib: 2 ** 40 };

interface Scale {
  readonly kind: "size" | "duration";
  readonly suffixes: Readonly<Record<string, number>>;
  /** The setting's own unit, on the scale of the suffixes. */
  readonly one: number;
}

/** The unit of a setting that is a size or a duration. */
export type QuantityUnit = "bytes" | "mb" | "microseconds" | "milliseconds" | "seconds" | "days";

const scales: Readonly<Record<QuantityUnit, Scale>> = {
  bytes: { kind: "size", suffixes: { ...binary, kb: 1e3, mb: 1e6, gb: 1e9, tb: 1e12 }, one: 1 },
  // `memory_mb: 64` is 64 MiB, and `64MB` must not be less.
  mb: { kind: "size", suffixes: { ...binary, mb: binary.mib, gb: binary.gib }, one: binary.mib },
  microseconds: { kind: "duration", suffixes: microseconds, one: 1 },
  milliseconds: { kind: "duration", suffixes: microseconds, one: 1000 },
  seconds: { kind: "duration", suffixes: microseconds, one: second },
  days: { kind: "duration", suffixes: microseconds, one: day },
};

/** The form of a quantity: up to four numbers, each with a suffix. */
export const quantityPattern: RegExp = /^\s*(?:\d{1,16}(?:\.\d{1,9})?\s*[A-Za-z]{1,3}\s*){1,4}$/;

/** Returns the unit in a name such as `max_queued_bytes` or `secondsMax`, or null. */
export function unitInName(name: string): QuantityUnit | null {
  const words = name.split(/_|(?=[A-Z])/).map((word) => word.toLowerCase().replace(/^ms$/, "milliseconds"));
  return words.find((word): word is QuantityUnit => Object.hasOwn(scales, word)) ?? null;
}

/** Converts a text with a suffix to a number of `unit`, which may be a fraction. Returns null for any other text. */
export function parseQuantity(text: string, unit: QuantityUnit): number | null {
  // `Mb` usually means megabits.
  if (!quantityPattern.test(text) || /[KMGT]b/.test(text)) return null;
  const { kind, suffixes, one } = scales[unit];
  let sum = 0;
  // A duration keeps its case, because `1M` may mean a month.
  for (const [, number, suffix = ""] of (kind === "size" ? text.toLowerCase() : text).matchAll(
    /([\d.]+)\s*([a-z]+)/gi,
  )) {
    const factor = suffixes[suffix];
    if (factor === undefined) return null;
    sum += Number(number) * factor;
  }
  // A tiny value must not be rounded to 0, which often means no limit.
  return (sum < 1 ? sum : Math.round(sum)) / one;
}

/** Describes the texts that {@link parseQuantity} accepts, for an error message. */
export function quantityHint(unit: QuantityUnit): string {
  return scales[unit].kind === "size" ? "a size such as 10MB or 64MiB" : "a duration such as 90s, 15m, 12h or 30d";
}
