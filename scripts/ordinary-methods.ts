// V8 checks the receiver's class at each call of a private method, keeps a slot for that in every instance, and calls
// its runtime to find a private getter. The checks also use up the budget for inlining. TypeScript has already verified
// the calls, so the build turns the private methods of the message path into ordinary methods.
import { hash } from "node:crypto";
import { type ESTree, parseAst, type Plugin, Visitor } from "vite";

const messagePath = /\/dist\/(?:mqtt\/(?:connection|mesh|router|session)|network\/transport|storage\/store)\//;

/** Applies {@link withOrdinaryMethods} to the modules of the message path. */
export function ordinaryMethods(): Plugin {
  return { name: "ordinary-methods", transform: { filter: { id: messagePath }, handler: withOrdinaryMethods } };
}

/**
 * Renames private methods and accessors, with a suffix per class so that a subclass overrides none of them. Private
 * fields stay private, because they would otherwise appear in logs and copies.
 * @throws Error if the code tests for a private method with `in`
 */
export function withOrdinaryMethods(code: string): string {
  /** The replacements for the private names of the enclosing classes. A field has null. */
  const scopes: Map<string, string | null>[] = [];
  const replacementOf = (name: string): string | null => scopes.findLast((scope) => scope.has(name))?.get(name) ?? null;
  const edits: { start: number; end: number; text: string }[] = [];
  new Visitor({
    ClassBody({ body, start }) {
      const suffix = hash("sha256", `${start}${code}`).slice(0, 6);
      const scope = new Map<string, string | null>();
      for (const member of body) {
        if (!("key" in member) || member.key.type !== "PrivateIdentifier") continue;
        scope.set(member.key.name, member.type === "MethodDefinition" ? `${member.key.name}$${suffix}` : null);
      }
      scopes.push(scope);
    },
    "ClassBody:exit": () => void scopes.pop(),
    BinaryExpression({ left }: ESTree.BinaryExpression | ESTree.PrivateInExpression) {
      if (left.type === "PrivateIdentifier" && replacementOf(left.name) !== null)
        throw new Error(`the method #${left.name} is tested with "in"; test a field instead`);
    },
    PrivateIdentifier({ name, start, end }) {
      const text = replacementOf(name);
      if (text !== null) edits.push({ start, end, text });
    },
  }).visit(parseAst(code));
  let result = "";
  let copied = 0;
  for (const { start, end, text } of edits.toSorted((one, other) => one.start - other.start)) {
    result += code.slice(copied, start) + text;
    copied = end;
  }
  return result + code.slice(copied);
}
