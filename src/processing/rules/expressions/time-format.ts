// Custom time formats with the directives of strptime. A matching text is rewritten to ISO 8601.

const months = "january february march april may june july august september october november december".split(" ");

/** English names, in full or abbreviated to three letters. */
const monthNames = months.map((name) => `${name.slice(0, 3)}(?:${name.slice(3)})?`).join("|");
const weekdayNames = "mon(?:day)?|tue(?:sday)?|wed(?:nesday)?|thu(?:rsday)?|fri(?:day)?|sat(?:urday)?|sun(?:day)?";

/** The field that each directive sets, and the text that it matches. */
const directives: Readonly<Record<string, readonly [field: string, pattern: string]>> = {
  Y: ["year", String.raw`\d{4}`],
  y: ["year", String.raw`\d\d`],
  m: ["month", String.raw`\d\d?`],
  b: ["month", monthNames],
  B: ["month", monthNames],
  d: ["day", String.raw`\d\d?`],
  e: ["day", String.raw`\d\d?`],
  a: ["weekday", weekdayNames],
  A: ["weekday", weekdayNames],
  H: ["hour", String.raw`\d\d?`],
  I: ["hour", "0?[1-9]|1[0-2]"],
  p: ["half", "am|pm"],
  M: ["minute", String.raw`\d\d?`],
  S: ["second", String.raw`\d\d?`],
  f: ["fraction", String.raw`\d{1,9}`],
  z: ["offset", String.raw`Z|UTC|GMT|[+-]\d\d(?::?\d\d)?`],
};

const shorthands: Readonly<Record<string, string>> = { "%F": "%Y-%m-%d", "%T": "%H:%M:%S" };

/** Each field needs the next larger field, or the result would be a guess. */
const prerequisites = { minute: "hour", second: "minute", fraction: "second", offset: "hour" } as const;

/** A compiled format such as `%d.%m.%Y %H:%M:%S`. */
export class TimeFormat {
  /** True if the format has `%z`. */
  readonly hasOffset: boolean;
  readonly #pattern: RegExp;

  /** @throws TypeError if the format is invalid */
  constructor(format: string) {
    const expanded = format.trim().replaceAll(/%./g, (directive) => shorthands[directive] ?? directive);
    const tokens: readonly string[] = expanded.match(/%.?|\s+|[^%\s]/gs) ?? [];
    const fields = new Set<string>();
    const parts = tokens.map((token, index) => {
      if (token.trim() === "") return String.raw`\s+`;
      if (token === "%%" || !token.startsWith("%")) return token.slice(-1).replace(/[$()*+.?[\\\]^{|}]/, "\\$&");
      const [field, pattern] = directives[token.slice(1)] ?? [];
      if (field === undefined || pattern === undefined) {
        const known = [...Object.keys(directives).map((letter) => `%${letter}`), ...Object.keys(shorthands)];
        throw new TypeError(`unknown directive ${token}; available: ${known.join(" ")}`);
      }
      if (fields.has(field)) throw new TypeError(`the ${field} appears twice`);
      fields.add(field);
      // Without a separator, only a fixed width shows where a number ends.
      const isPacked = [tokens[index - 1], tokens[index + 1]].some((other) => /^%[YymdeHIMSf]$/.test(other ?? ""));
      return `(?<${field}>${isPacked ? pattern.replace(/^\\d\\d\?$|^0\?/, (start) => start.slice(0, -1)) : pattern})`;
    });
    if (!["year", "month", "day"].every((field) => fields.has(field))) {
      throw new TypeError('expected a year, a month and a day, such as "%d.%m.%Y %H:%M:%S". For epoch times, set unit');
    }
    for (const [field, needed] of Object.entries(prerequisites)) {
      if (fields.has(field) && !fields.has(needed)) throw new TypeError(`the ${field} requires the ${needed}`);
    }
    if (tokens.includes("%I") !== tokens.includes("%p")) throw new TypeError("%I and %p must be used together");
    this.hasOffset = fields.has("offset");
    this.#pattern = new RegExp(`^${parts.join("")}$`, "i");
  }

  /** Returns null if the text does not match. The ranges of the fields are not checked. */
  toIso(text: string): string | null {
    const fields = this.#pattern.exec(text)?.groups;
    if (fields === undefined) return null;
    const { year = "", month = "", day, hour = "0", half, minute = "0", second = "0", fraction, offset = "" } = fields;
    // As in POSIX, two-digit years are 1969 to 2068.
    const century = year.length === 4 ? "" : Number(year) < 69 ? "20" : "19";
    const monthNumber = /\d/.test(month) ? month : months.findIndex((name) => name.startsWith(month.toLowerCase())) + 1;
    const hours = half === undefined ? hour : (Number(hour) % 12) + (half.toLowerCase() === "pm" ? 12 : 0);
    const seconds = fraction === undefined ? second : `${second}.${fraction}`;
    return `${century}${year}-${monthNumber}-${day}T${hours}:${minute}:${seconds}${offset}`;
  }
}
