// Decides whether a new version of a model fits the messages that the active version handles. The expressions do not
// show the length of a list in a payload, but the active model does.
import type { Expression } from "../expressions/expressions.ts";
import { childrenOf, nodesOf } from "../expressions/syntax-tree.ts";
import { expressionFor, mismatchOf, type ModelExpressions, outputOf, partOf } from "./model-expressions.ts";
import { hasRows, type Shape, type Signature, signatureText, specText, type TensorSpec } from "./signature.ts";

/** A version of a model, with the expressions around it. */
export interface ModelUse {
  readonly signature: Signature;
  readonly expressions: ModelExpressions;
}

/** An input such as `window` keeps its text when an edit of an earlier step changes its value. */
function sourceOf(spec: TensorSpec, { input, origin }: ModelExpressions): string {
  return JSON.stringify([expressionFor(spec, input)?.text, origin]);
}

function inputsFedBy(source: string, { signature, expressions }: ModelUse): readonly TensorSpec[] {
  return signature.inputs.filter((spec) => sourceOf(spec, expressions) === source);
}

/** Returns why `next` would fail on messages that `active` handles, or null. Changed expressions are not compared. */
export function updateProblemOf(active: ModelUse, next: ModelUse): string | null {
  const before = signatureText(active.signature);
  if (before === signatureText(next.signature)) return null;
  const mismatch = mismatchOf(next.expressions, next.signature);
  const problem = mismatch ?? inputProblemOf(active, next) ?? outputProblemOf(active, next);
  const remedy =
    mismatch === null
      ? "If that is intended, upload the model with --force"
      : "To change the expressions too, use `akasa flows update --model`, or create a new rule";
  return problem && `${problem}. The previous model is ${before}. ${remedy}`;
}

function inputProblemOf(active: ModelUse, next: ModelUse): string | null {
  for (const spec of next.signature.inputs) {
    const expression = expressionFor(spec, next.expressions.input);
    const fed = inputsFedBy(sourceOf(spec, next.expressions), active);
    const fits = (old: TensorSpec): boolean =>
      (old.type === spec.type ||
        (expression?.type !== "bytes" && old.type !== "string" && /^float(?:32|64)$/.test(spec.type))) &&
      (spec.hasAnyRank === true || covers(rowOf(spec, next.signature), rowOf(old, active.signature)));
    if (fed.length > 0 && !fed.some(fits))
      return `input: ${expression?.text} no longer fits, because the new model expects ${specText(spec)}`;
  }
  return null;
}

/** The dimensions that a message must give. */
function rowOf(spec: TensorSpec, signature: Signature): Shape {
  return spec.shape.slice(hasRows(spec, signature) && spec.shape.length > 1 ? 1 : 0).filter((size) => size !== 1);
}

function covers(shape: Shape, given: Shape): boolean {
  return shape.length === given.length && shape.every((size, at) => size === null || size === given[at]);
}

function outputProblemOf(active: ModelUse, next: ModelUse): string | null {
  // With a longer window, an autoencoder's output is longer too.
  if (next.signature.inputs.every((spec) => inputsFedBy(sourceOf(spec, next.expressions), active).length === 0))
    return null;
  for (const [option, reader] of next.expressions.readers) {
    if (!active.expressions.readers.some(([, { text }]) => text === reader.text)) continue;
    const [before, after] = [active, next].map(({ signature }) => partsReadBy(reader, signature));
    if (before !== after)
      return `${option}: ${reader.text} no longer fits, because it would read ${after} instead of ${before}`;
  }
  return null;
}

/** Describes the outputs as far as the expression depends on them. `argmax(output)` alone accepts a further class. */
function partsReadBy({ syntax }: Expression, signature: Signature): string {
  const needsSizes = nodesOf(syntax).some(
    (node) =>
      (node.op === "[]" && node.args[1].op !== "value") ||
      (node.op === "call" && ["add", "sub", "mul", "div", "flatten"].includes(node.args[0])),
  );
  const partsIn = (node: Expression["syntax"]): string[] => {
    const part = partOf(node, signature) ?? outputOf(node, signature);
    if (part === null) return childrenOf(node).flatMap(partsIn);
    const kind = part.type === "string" || part.type === "bool" ? part.type : "number";
    return [kind + part.shape.map((size) => `[${needsSizes ? (size ?? "?") : ""}]`).join("")];
  };
  return partsIn(syntax).join(", ");
}
