// Finds the columns in which a model handles a missing value, by following NaN through its graph. Elsewhere, a model
// may return a plausible but arbitrary result, as a tree does.
import type { Constant, Graph, Node, Subroutine } from "./onnx-schema.ts";

/** Where a tensor has NaN: at one index of its last dimension, or anywhere. */
type Place = { readonly column: number; readonly columns: number; readonly rank: number } | "anywhere";

/** The columns of a wider input are judged together. */
const columnsMax = 512;

const [int64Type, floatTypes] = [7, [1, 10, 11]];

const keepsPlace = /^(?:Identity|Cast|Scaler|Add|Sub|Mul|Div|Neg|Abs|Sqrt|Log|Exp)$/;
const movesValues = /^(?:Concat|Reshape|Flatten|Transpose|Squeeze|Unsqueeze|Split|Expand|Where)$/;
const selectsValues = /^(?:ArrayFeatureExtractor|Gather|Slice)$/;

/** Returns `TensorSpec.handlesMissing` for each input by name. */
export function columnsWithImputer(graph: Graph, functions: readonly Subroutine[]): Map<string, readonly boolean[]> {
  const nodes = inlined(graph.node, functions);
  if (!nodes.some((node) => replacesNaN(node) || testsForNaN(node))) return new Map();
  const constants = new Map(graph.initializer.map((constant) => [constant.name, constant]));
  for (const { operator, output, attribute } of nodes) {
    if (operator === "Constant" && attribute[0]?.constant) constants.set(output[0] ?? "", attribute[0].constant);
  }
  const inputs = graph.input.filter(({ name }) => !constants.has(name));
  return new Map(
    inputs.map(({ name, type }) => {
      const dims = type?.tensor?.shape?.dims ?? [];
      const [columns, rank] = [dims.at(-1)?.size ?? 0, dims.length];
      const places: Place[] =
        columns > 1 && columns <= columnsMax
          ? Array.from({ length: columns }, (_, column) => ({ column, columns, rank }))
          : ["anywhere"];
      return [name, places.map((place) => isHandled(nodes, constants, new Map([[name, place]])))];
    }),
  );
}

/** Adds the nodes of branches, loops and functions. */
function inlined(nodes: readonly Node[], functions: readonly Subroutine[]): Node[] {
  return nodes.flatMap((node) => {
    const called = functions.find(({ name }) => name === node.operator);
    if (called === undefined) {
      const inner = node.attribute.flatMap(({ graph }) => graph ?? []);
      if (inner.length === 0) return [node];
      const input = [...node.input, ...inner.flatMap(({ output }) => output.map(({ name }) => name))];
      return [...inner.flatMap((graph) => inlined(graph.node, functions)), { ...node, input }];
    }
    const rename = (name: string): string =>
      node.input[called.input.indexOf(name)] ?? node.output[called.output.indexOf(name)] ?? `${node.output[0]}/${name}`;
    const body = inlined(
      called.node,
      functions.filter((other) => other !== called),
    );
    return body.map((each) => ({ ...each, input: each.input.map(rename), output: each.output.map(rename) }));
  });
}

/** NaN may reach an output, where it fails the message. @param places the tensors with NaN so far */
function isHandled(
  nodes: readonly Node[],
  constants: ReadonlyMap<string, Constant>,
  places: Map<string, Place>,
): boolean {
  /** The tensors that derive from a test for this NaN. */
  const masks = new Set<string>();
  for (const node of nodes) {
    const { operator, input, output } = node;
    const [place, other] = input.flatMap((name) => places.get(name) ?? []);
    if (operator === "Where" && masks.has(input[0] ?? "")) continue;
    if (place === undefined ? input.some((name) => masks.has(name)) : testsForNaN(node)) {
      for (const name of output) masks.add(name);
      continue;
    }
    if (place === undefined || replacesNaN(node) || /^(?:Shape|Size|IsInf)$/.test(operator)) continue;
    if (operator === "CastLike" && !places.has(input[0] ?? "")) continue;
    if (operator === "Cast" && !floatTypes.includes(attributeOf(node, "to")?.integer ?? 0)) return false;
    let next: Place | null;
    if (keepsPlace.test(operator)) next = other === undefined ? place : "anywhere";
    else if (selectsValues.test(operator)) next = placeAfterSelection(node, place, constants);
    else if (movesValues.test(operator)) next = "anywhere";
    else return false;
    if (next !== null) for (const name of output) places.set(name, next);
  }
  return true;
}

/** Returns null if the node selects only other columns. */
function placeAfterSelection(node: Node, place: Place, constants: ReadonlyMap<string, Constant>): Place | null {
  if (place === "anywhere") return place;
  const { column, columns, rank } = place;
  const [indexes, ends, axes, steps = [1]] = node.input.slice(1).map((name) => integersOf(constants.get(name)));
  const absolute = (index: number): number => (index < 0 ? index + columns : index);
  const isLast = (axis: number): boolean => axis === -1 || axis === rank - 1;
  if (!indexes) return "anywhere";
  if (node.operator === "Slice") {
    const at = axes === undefined ? rank - 1 : (axes?.findIndex(isLast) ?? -1);
    const [start, end] = [indexes[at], ends?.[at]];
    if (start === undefined || end === undefined || steps?.every((step) => step === 1) !== true) return "anywhere";
    return column >= absolute(start) && column < absolute(end) ? "anywhere" : null;
  }
  if (node.operator === "Gather" && !isLast(attributeOf(node, "axis")?.integer ?? 0)) return "anywhere";
  return indexes.map(absolute).includes(column) ? "anywhere" : null;
}

function integersOf(constant: Constant | undefined): readonly number[] | null {
  if (constant?.type !== int64Type) return null;
  const { raw, integers } = constant;
  return Array.from(raw.length > 0 ? new BigInt64Array(new Uint8Array(raw).buffer) : integers, Number);
}

function attributeOf({ attribute }: Node, key: string): Node["attribute"][number] | undefined {
  return attribute.find(({ name }) => name === key);
}

/** An imputer may also replace another value, such as -999. */
function replacesNaN(node: Node): boolean {
  if (node.operator === "Imputer") return Number.isNaN(attributeOf(node, "replaced_value_float")?.real);
  return attributeOf(node, "nodes_missing_value_tracks_true")?.flags.includes(true) === true;
}

function testsForNaN({ operator, input }: Node): boolean {
  return operator === "IsNaN" || (operator === "Equal" && input[0] === input[1]);
}
