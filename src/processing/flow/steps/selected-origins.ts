// Follows the definitions of variables through the `select` steps of a flow, so that a time window can tell whether an
// edit of those steps has changed its keys.
import { childrenOf, type Expression } from "../../rules/mod.ts";
import { digestOf } from "../windows/recent-ids.ts";

/** The definitions of the variables that the `select` steps so far have given. */
export class SelectedOrigins {
  /** By field: a digest of its expression, and of the definitions that this expression reads. */
  readonly #fields: ReadonlyMap<string, string>;

  constructor(fields: ReadonlyMap<string, string> = new Map()) {
    this.#fields = fields;
  }

  /** Returns the definitions after a further `select` step. */
  after(fields: readonly (readonly [name: string, value: Expression])[]): SelectedOrigins {
    const digest = (value: Expression): string => digestOf(value.text.replaceAll(/\s/g, "") + this.of(value));
    return new SelectedOrigins(new Map(fields.map(([name, value]) => [name, digest(value)])));
  }

  /** Returns a digest of the definitions that an expression reads; empty if it reads no selected field. */
  of({ syntax }: Expression): string {
    const read = this.#readBy(syntax).join("");
    return read === "" ? "" : digestOf(read);
  }

  #readBy(node: Expression["syntax"]): readonly string[] {
    if ((node.op === "." || node.op === ".?") && node.args[0].args === "payload")
      return [this.#fields.get(node.args[1]) ?? ""];
    if (node.op !== "id") return childrenOf(node).flatMap((child) => this.#readBy(child));
    return node.args === "payload" ? [...this.#fields.values()] : [this.#fields.get(node.args) ?? ""];
  }
}
