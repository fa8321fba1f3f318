// The parts of an ONNX file that Akasa reads itself.

export const onnxSchema = `syntax = "proto3";
  message Model { Graph graph = 7; repeated Subroutine functions = 25; }
  message Subroutine { string name = 1; repeated string input = 4; repeated string output = 5; repeated Node node = 7; }
  message Graph {
    repeated Node node = 1; repeated Constant initializer = 5; repeated Value input = 11; repeated Value output = 12;
  }
  message Node {
    repeated string input = 1; repeated string output = 2; string operator = 4; repeated Attribute attribute = 5;
  }
  message Attribute {
    string name = 1; float real = 2; int32 integer = 3; Constant constant = 5; Graph graph = 6; repeated bool flags = 8;
  }
  message Constant {
    int32 type = 2; repeated int64 integers = 7; string name = 8; bytes raw = 9;
  }
  message Value { string name = 1; Kind type = 2; }
  message Kind { Tensor tensor = 1; }
  message Tensor { Shape shape = 2; }
  message Shape { repeated Dimension dims = 1; }
  message Dimension { int32 size = 1; }`;

/** An input or output of a graph. A dynamic dimension has the size 0. */
export interface Value {
  readonly name: string;
  readonly type: {
    readonly tensor: { readonly shape: { readonly dims: readonly { readonly size: number }[] } | null } | null;
  } | null;
}

/** A tensor in the file. */
export interface Constant {
  readonly name: string;
  readonly type: number;
  readonly integers: readonly unknown[];
  readonly raw: Uint8Array;
}

/** One call of an operator. */
export interface Node {
  readonly operator: string;
  readonly input: readonly string[];
  readonly output: readonly string[];
  readonly attribute: readonly {
    readonly name: string;
    readonly real: number;
    readonly integer: number;
    readonly constant: Constant | null;
    readonly graph: Graph | null;
    readonly flags: readonly boolean[];
  }[];
}

/** An operator that the file defines. */
export interface Subroutine {
  readonly name: string;
  readonly input: readonly string[];
  readonly output: readonly string[];
  readonly node: readonly Node[];
}

/** Each node follows the nodes whose outputs it reads. */
export interface Graph {
  readonly node: readonly Node[];
  readonly initializer: readonly Constant[];
  readonly input: readonly Value[];
  readonly output: readonly Value[];
}
