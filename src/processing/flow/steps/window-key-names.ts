// Follows the key of a time window through later `select` steps. Different keys cannot share a row that it identifies.
import type { Expression } from "../../rules/mod.ts";

type Fields = readonly (readonly [name: string, value: Expression])[];

/** The variables whose value is the key of a time window. */
export class WindowKeyNames {
  #variables: readonly string[] = ["key"];
  /** The fields of the payload among them. */
  #fields: readonly string[] = ["key"];

  select(fields: Fields): void {
    this.#fields = fields.flatMap(([name, value]) => (this.#isKey(value) ? [name] : []));
    this.#variables = [...this.#fields, ...(fields.some(([name]) => name === "key") ? [] : ["key"])];
  }

  /** True if a column has the key itself. @param values without this column, it comes from `all_fields` */
  isInColumn(column: string, values: Fields): boolean {
    const value = values.find(([name]) => name.toLowerCase() === column.toLowerCase());
    return value === undefined ? this.#fields.includes(column) : this.#isKey(value[1]);
  }

  #isKey({ syntax: node }: Expression): boolean {
    if (node.op === "id") return this.#variables.includes(node.args);
    if (node.op !== "." || node.args[0].op !== "id") return false;
    return node.args[0].args === "payload" && this.#fields.includes(node.args[1]);
  }
}
