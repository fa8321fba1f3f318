// Reads the facts about an ONNX file that the runtime does not report.
import { loadProtobuf } from "../decoders/libraries.ts";

/** The parts of the ONNX schema that lead to these facts. */
const schema = `syntax = "proto3";
  message Model { Graph graph = 7; repeated Subroutine functions = 25; }
  message Subroutine { repeated Node node = 7; }
  message Graph { repeated Node node = 1; repeated Value input = 11; }
  message Node { repeated string input = 1; string operator = 4; repeated Attribute attribute = 5; }
  message Attribute { string name = 1; Graph graph = 6; repeated bool flags = 8; }
  message Value { string name = 1; Kind type = 2; }
  message Kind { Tensor tensor = 1; }
  message Tensor { Shape shape = 2; }
  message Shape {}`;

interface Value {
  readonly name: string;
  readonly type: { readonly tensor: { readonly shape: object | null } | null } | null;
}

interface Node {
  readonly operator: string;
  readonly input: readonly string[];
  readonly attribute: readonly { readonly name: string; readonly graph: Graph | null; readonly flags: boolean[] }[];
}

interface Graph {
  readonly node: readonly Node[];
  readonly input: readonly Value[];
}

/** Operators that cannot combine the values of different rows, whatever their attributes. */
const rowOperators: ReadonlySet<string> = new Set(
  `Scaler Imputer Normalizer Binarizer LabelEncoder ZipMap SVMClassifier SVMRegressor LinearClassifier LinearRegressor
  TreeEnsembleClassifier TreeEnsembleRegressor
  Identity Cast Add Sub Mul Div Neg Abs Sign Less Greater Where Sigmoid`.split(/\s+/),
);

/** What the graph of a model shows. */
export interface GraphFacts {
  /** The inputs that declare no shape. The runtime reports them like scalars. */
  readonly shapelessInputs: readonly string[];
  readonly hasOnlyRowOperators: boolean;
  /** Other models may return a plausible but arbitrary result for NaN, as a tree does. */
  readonly handlesMissing: boolean;
}

export function graphFactsOf(bytes: Uint8Array): GraphFacts {
  const model = loadProtobuf().parse(schema).root.lookupType("Model");
  try {
    const { graph, functions } = model.decode(bytes) as unknown as { graph: Graph; functions: Pick<Graph, "node">[] };
    return {
      shapelessInputs: graph.input.filter(({ type }) => type?.tensor?.shape === null).map(({ name }) => name),
      hasOnlyRowOperators: graph.node.every(({ operator }) => rowOperators.has(operator)),
      handlesMissing: [graph, ...functions].some(({ node }) => node.some(testsForNaN)),
    };
  } catch {
    // The runtime's own format, ORT, is not Protobuf.
    return { shapelessInputs: [], hasOnlyRowOperators: false, handlesMissing: false };
  }
}

function testsForNaN({ operator, input, attribute }: Node): boolean {
  if (operator === "Imputer" || operator === "IsNaN" || (operator === "Equal" && input[0] === input[1])) return true;
  return attribute.some(({ name, graph, flags }) =>
    name === "nodes_missing_value_tracks_true" ? flags.includes(true) : graph?.node.some(testsForNaN) === true,
  );
}
