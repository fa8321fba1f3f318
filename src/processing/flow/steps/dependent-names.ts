// Follows a built-in variable through the `select` steps of a flow, to tell whether a column of the sink depends on it.
import { childrenOf, type Expression } from "../../rules/mod.ts";

/** The variables whose values depend on a built-in variable. */
export class DependentNames {
  readonly #name: string;
  #variables: readonly string[];
  /** The fields of the latest `select` among them. */
  #fields: readonly string[] = [];

  constructor(name: string) {
    this.#name = name;
    this.#variables = [name, `_${name}`];
  }

  select(fields: readonly (readonly [name: string, value: Expression])[]): void {
    const own = this.#name;
    this.#fields = fields.flatMap(([name, { syntax }]) => (this.#areReadBy(syntax) ? [name] : []));
    this.#variables = [...this.#fields, `_${own}`, ...(fields.some(([name]) => name === own) ? [] : [own])];
  }

  /** True if a column depends on the variable. @param values without this column, it comes from `all_fields` */
  isInColumn(column: string, values: readonly (readonly [name: string, value: Expression])[]): boolean {
    const isColumn = (name: string): boolean => name.toLowerCase() === column.toLowerCase();
    const value = values.find(([name]) => isColumn(name));
    return value === undefined ? this.#fields.some(isColumn) : this.#areReadBy(value[1].syntax);
  }

  #areReadBy(node: Expression["syntax"]): boolean {
    if (node.op === "id") return this.#variables.includes(node.args);
    if ((node.op === "." || node.op === ".?") && node.args[0].args === "payload")
      return this.#fields.includes(node.args[1]);
    return childrenOf(node).some((child) => this.#areReadBy(child));
  }
}
