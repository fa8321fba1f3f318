// `type_conflicts: split` moves a value that does not fit its column or field to a second one, which stores text.
import { plainValue, type SinkKey } from "../../sink.ts";

/** What happens to a message in which a value of `all_fields` has another type than its column or field. */
export type TypeConflicts = "dead_letter" | "split";

/** The schema of `type_conflicts`. */
export const typeConflictsKey: SinkKey = {
  enum: ["dead_letter", "split"],
  default: "dead_letter",
  description: "For a value of all_fields with another type: reject the message, or write the value to NAME__text.",
};

/** Appended to a name for the values that do not fit. A key with this ending gets a trailing underscore. */
export const splitSuffix = "__text";

/** A string as it is, and any other value as JSON. */
export function splitText(value: unknown): string {
  const plain = plainValue(value);
  return typeof plain === "string" ? plain : JSON.stringify(plain);
}

/** Returns the columns that can hold the value of a column's key: the column, and the other half of its pair. */
export function columnsOfKey(name: string, columns: readonly { readonly name: string }[]): string[] {
  const other = name.endsWith(splitSuffix) ? name.slice(0, -splitSuffix.length) : name + splitSuffix;
  return columns.some((column) => column.name === other) ? [name, other] : [name];
}
