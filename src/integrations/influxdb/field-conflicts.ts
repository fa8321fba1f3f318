// Remembers which types InfluxDB has rejected for which fields. A user with write access cannot query the types.

/** The types that line protocol can encode, as the server's errors name them. */
export type FieldType = "float" | "integer" | "boolean" | "string";

/** The text of InfluxDB 1 and 2. It does not escape the names. */
const conflictPattern =
  /field type conflict: input field "(.*)" on measurement "(.*)" is type (float|integer|boolean|string), already/s;

/** Bounds the memory that devices can occupy. A forgotten conflict costs one more request. */
const conflictsMax = 10_000;

/** The type conflicts of one connection. */
export class FieldConflicts {
  readonly #rejected = new Set<string>();

  /** True if the server has rejected this type for the field. */
  has(measurement: string, field: string, type: FieldType): boolean {
    return this.#rejected.size > 0 && this.#rejected.has(JSON.stringify([measurement, field, type]));
  }

  /** Returns true if the error of a write reports a conflict that was not known. */
  learn(error: string): boolean {
    const [, field, measurement, type] = conflictPattern.exec(unescaped(error)) ?? [];
    const key = JSON.stringify([measurement, field, type]);
    if (type === undefined || this.#rejected.has(key)) return false;
    if (this.#rejected.size >= conflictsMax) this.#rejected.clear();
    this.#rejected.add(key);
    return true;
  }
}

/** The error quotes a JSON body, which may be cut off. */
function unescaped(error: string): string {
  return error.replaceAll(/\\(?:u[\da-f]{4}|["\\/bfnrt])/g, (escape) => String(JSON.parse(`"${escape}"`)));
}
