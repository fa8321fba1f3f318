// The expressions around a model: those that give its inputs, and those that read its outputs.
import type { ASTNode } from "@marcbachmann/cel-js";

import { withSummary } from "../../../foundation/base/mod.ts";
import { mapOf } from "../decoders/decoded-value.ts";
import type { Expression } from "../expressions/expressions.ts";
import type { MessageNames } from "../expressions/message-names.ts";
import { presentValue } from "../expressions/plain-value.ts";
import { childrenOf, nodesOf } from "../expressions/syntax-tree.ts";
import {
  hasRows,
  needsOneRow,
  type Shape,
  type Signature,
  signatureText,
  sizeOf,
  specText,
  type TensorSpec,
} from "./signature.ts";
import { elementsOf, inputTensorOf, type ModelInput } from "./tensors.ts";

/** The variables that a model defines: its first output, and all outputs by name. */
export const outputVariables: readonly string[] = ["output", "outputs"];

/** One expression for a model with one input, or an expression for each input by name. */
export type InputExpressions = Expression | readonly (readonly [name: string, Expression])[];

/** The expressions that must fit each version of a model. */
export interface ModelExpressions {
  readonly input: InputExpressions;
  /** The expressions that may read the outputs, each with the name of its option. */
  readonly readers: readonly (readonly [option: string, Expression])[];
  /** The length of the variable `window`, if a flow step defines it. */
  readonly windowLength?: number | undefined;
  /** In a flow: the options of earlier steps that decide the form of the input. Only compared, as JSON. */
  readonly origin?: unknown;
}

/** @throws Error if an expression fails, or its value does not fit the model */
export function modelInputOf(input: InputExpressions, names: MessageNames, signature: Signature): ModelInput {
  return signature.inputs.map((spec) =>
    inputTensorOf(presentValue(expressionFor(spec, input)?.evaluate(names)), spec, signature),
  );
}

/**
 * Returns why the inputs that read a sample window do not fit the model, or null. Numbers count as zero, because
 * scaling may turn the equal readings of a sample into NaN.
 */
export function inputErrorOf(expressions: ModelExpressions, names: MessageNames, signature: Signature): Error | null {
  for (const spec of signature.inputs) {
    const expression = expressionFor(spec, expressions.input);
    if (expression?.variables.includes("window") !== true) continue;
    try {
      const value = zeroed(expression.evaluate(names));
      const flat = [value].flat(spec.shape.length + 2);
      // Only a window of a fixed length has a known shape, unless the expression filters it.
      if (expressions.windowLength === undefined || flat.length === 0) elementsOf(flat, spec);
      else inputTensorOf(value, spec, signature);
    } catch (error) {
      if (error instanceof TypeError) return error;
    }
  }
  return null;
}

function zeroed(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(zeroed);
  return typeof value === "number" ? 0 : presentValue(value);
}

/** The value of the variable `outputs`. */
export function outputsByName(values: readonly unknown[], { outputs }: Signature): unknown {
  return mapOf(outputs.map(({ name }, index) => [name, values[index]]));
}

/** False if the expressions read only the first output. */
export function readsAllOutputs({ readers }: ModelExpressions): boolean {
  return readers.some(([, { variables }]) => variables.includes("outputs"));
}

/** No condition can judge such a result: `!(output[0] > 0.8)` would accept it. */
export class NaNResult extends TypeError {
  constructor() {
    super("the model returned NaN");
    withSummary(this);
  }
}

/** After a missing value, unread outputs count too, because a classifier picks a label even from NaN. */
export function isResultNaN(input: ModelInput, output: readonly unknown[], expressions: ModelExpressions): boolean {
  return (
    hasNaN(output) && (hasNaN(output[0]) || readsAllOutputs(expressions) || input.some(({ values }) => hasNaN(values)))
  );
}

function hasNaN(value: unknown): boolean {
  return Array.isArray(value) ? value.some(hasNaN) : Number.isNaN(value);
}

/** The expression that gives an input. */
export function expressionFor({ name }: TensorSpec, input: InputExpressions): Expression | undefined {
  return "text" in input ? input : input.find(([key]) => key === name)?.[1];
}

/** Returns a mismatch that shows without a message, followed by the model's signature; null if there is none. */
export function mismatchOf({ input, readers, windowLength }: ModelExpressions, signature: Signature): string | null {
  let option = "input";
  try {
    checkInputs(input, signature, windowLength);
    for (const [name, reader] of readers) {
      option = name;
      checkReader(reader, signature);
    }
    return null;
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return `${option}: ${error.message}. The model is ${signatureText(signature)}`;
  }
}

function checkInputs(input: InputExpressions, signature: Signature, windowLength?: number): void {
  const { inputs } = signature;
  if ("text" in input && inputs.length !== 1) throw new TypeError("expected an expression for each input, by name");
  const unknown = "text" in input ? undefined : input.find(([key]) => !inputs.some(({ name }) => name === key));
  if (unknown !== undefined) throw new TypeError(`no input is named ${unknown[0]}`);
  for (const spec of inputs) {
    const expression = expressionFor(spec, input);
    if (expression === undefined) throw new TypeError(`${spec.name} has no expression`);
    if (spec.hasAnyRank === true) continue;
    const row = hasRows(spec, signature) ? spec.shape.slice(1) : spec.shape;
    // The window may be the dynamic first dimension of a sequence model.
    const length = spec.shape[0] === null && !needsOneRow(spec, signature) ? undefined : windowLength;
    const given = wrongInput(expression, spec, row) ?? wrongWindow(expression.syntax, spec, row, length);
    if (given !== null) throw new TypeError(`expected ${specText(spec)}, got ${given}`);
  }
}

function wrongInput({ type, syntax }: Expression, spec: TensorSpec, row: Shape): string | null {
  const element = type.replaceAll(/(?:list|optional)<|>/g, "");
  const accepted = spec.type === "string" ? ["string"] : ["double", "int", "uint", "bool", "bytes"];
  if (![...accepted, "dyn", "list"].includes(element)) return type;
  if (accepted.includes(type) && type !== "bytes" && sizeOf(row) > 1) return `one ${type}`;
  let list = syntax;
  while (list.op === "list" && list.args.length === 1 && list.args[0]?.op === "list") list = list.args[0];
  if (list.op !== "list" || row.includes(null) || (row.length === 0 && spec.shape[0] === null)) return null;
  // An element may be a list itself, so only the length of this list is known.
  const lengths = [sizeOf(row), sizeOf(spec.shape), spec.shape[0], row.find((size) => size !== 1)];
  const mayWrap = list.args.length === 1 && !accepted.includes(element);
  return mayWrap || lengths.includes(list.args.length) ? null : `a list of ${list.args.length}`;
}

function wrongWindow(
  node: ASTNode | undefined,
  spec: TensorSpec,
  row: Shape,
  length: number | undefined,
): string | null {
  // Scaling keeps the length.
  if (node?.op === "call" && ["add", "sub", "mul", "div"].includes(node.args[0]))
    return wrongWindow(node.args[1][0], spec, row, length);
  if (node?.op !== "id" || node.args !== "window" || length === undefined || sizeOf(row) === 1 || row.includes(null))
    return null;
  return [1, sizeOf(row), spec.shape[0], row.find((size) => size !== 1)].includes(length)
    ? null
    : `a window of ${length}`;
}

const numberOperators: ReadonlySet<string> = new Set(["<", "<=", ">", ">=", "-", "*", "/"]);

function checkReader({ syntax, variables }: Expression, signature: Signature): void {
  if (!variables.some((name) => outputVariables.includes(name))) return;
  for (const node of nodesOf(syntax)) {
    partOf(node, signature);
    const operands = childrenOf(node);
    const literal = operands.find((operand) => operand.op === "value");
    if (!numberOperators.has(node.op) && !(["==", "!="].includes(node.op) && literal !== undefined)) continue;
    for (const part of operands.map((operand) => partOf(operand, signature))) {
      if (part === null) continue;
      if (part.shape.length > 0) throw new TypeError(`${part.name} is a list; select a value, such as ${part.name}[0]`);
      if (literal !== undefined && (typeof literal.args === "string") !== (part.type === "string")) {
        throw new TypeError(`${part.name} is of type ${part.type}, unlike the other operand of ${node.op}`);
      }
    }
  }
}

/** The part of an output that a node such as `outputs.score[1]` selects; null if unknown. @throws TypeError */
export function partOf(node: ASTNode, signature: Signature): TensorSpec | null {
  if (node.op === "id") return node.args === "output" ? rowOf(signature.outputs[0], "output", signature) : null;
  if (node.op !== "." && node.op !== "[]") return null;
  const [whole, selector] = node.args;
  if (typeof selector !== "string" && selector.op !== "value") return null;
  const key = typeof selector === "string" ? selector : selector.args;
  if (whole.op === "id" && whole.args === "outputs" && typeof key === "string") {
    const spec = signature.outputs.find(({ name }) => name === key);
    if (spec !== undefined) return rowOf(spec, `outputs.${key}`, signature);
    if (!signature.unreadable.includes(key)) throw new TypeError(`no output is named ${key}`);
    throw new TypeError(`${key} is not a tensor; with skl2onnx, convert the model with options={"zipmap": False}`);
  }
  const part = partOf(whole, signature);
  if (part === null) return null;
  if (typeof key === "string")
    throw new TypeError(`${part.name} has no keys; for an output by name, write outputs.${key}`);
  const [size, ...shape] = part.shape;
  if (size === undefined) throw new TypeError(`${part.name} is one value, not a list`);
  if (size !== null && Number(key) >= size) throw new TypeError(`the last index of ${part.name} is ${size - 1}`);
  return { name: `${part.name}[${Number(key)}]`, type: part.type, shape };
}

/** The whole output that a node such as `outputs.score` names; null for any other node. */
export function outputOf(node: ASTNode, { outputs }: Signature): TensorSpec | null {
  if (node.op === "id") return node.args === "output" ? (outputs[0] ?? null) : null;
  if ((node.op !== "." && node.op !== "[]") || node.args[0].args !== "outputs") return null;
  const [, selector] = node.args;
  return outputs.find(({ name }) => name === (typeof selector === "string" ? selector : selector.args)) ?? null;
}

/** An output as one message sees it; null if its shape depends on the message. */
function rowOf(spec: TensorSpec | undefined, name: string, signature: Signature): TensorSpec | null {
  const isBatch = spec?.shape[0] === null && signature.inputs.some((input) => needsOneRow(input, signature));
  return spec !== undefined && (isBatch || spec.shape[0] === 1) ? { ...spec, name, shape: spec.shape.slice(1) } : null;
}
