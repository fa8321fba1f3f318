// Reads the facts about an ONNX file that the runtime does not report.
import { loadProtobuf } from "../decoders/libraries.ts";
import { columnsWithImputer } from "./missing-values.ts";
import { type Graph, onnxSchema, type Subroutine } from "./onnx-schema.ts";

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
  /** `TensorSpec.handlesMissing`, by the name of the input. */
  readonly handlesMissing: ReadonlyMap<string, readonly boolean[]>;
}

export function graphFactsOf(bytes: Uint8Array): GraphFacts {
  const model = loadProtobuf().parse(onnxSchema).root.lookupType("Model");
  try {
    const { graph, functions } = model.decode(bytes) as unknown as { graph: Graph; functions: Subroutine[] };
    return {
      shapelessInputs: graph.input.filter(({ type }) => type?.tensor?.shape === null).map(({ name }) => name),
      hasOnlyRowOperators: graph.node.every(({ operator }) => rowOperators.has(operator)),
      handlesMissing: columnsWithImputer(graph, functions),
    };
  } catch {
    // The runtime's own format, ORT, is not Protobuf.
    return { shapelessInputs: [], hasOnlyRowOperators: false, handlesMissing: new Map() };
  }
}
