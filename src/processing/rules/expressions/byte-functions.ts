/** Functions that decode members of a payload and read numbers from bytes. */
import { isUtf8 } from "node:buffer";

import { parseJson } from "../../../foundation/base/mod.ts";
import { bufferOf, doubleValue, floatValue, integerValue, memoryOf } from "../decoders/decoded-value.ts";
import { Decoder } from "../decoders/decoder.ts";
import { formatsOf } from "../decoders/formats.ts";
import type { ValueLimit } from "../decoders/value-limit.ts";
import { evaluationError } from "./evaluation-error.ts";
import type { Functions, FunctionTable } from "./function-table.ts";
import { textBytesMax } from "./message-names.ts";

/** @throws RangeError unless the whole range is within the bytes */
function sliceOf(bytes: Uint8Array, start: bigint, end: bigint = BigInt(bytes.length)): Buffer {
  if (start < 0n || end < start || end > bytes.length) throw new RangeError("the range is outside of the bytes");
  return bufferOf(bytes).subarray(Number(start), Number(end));
}

/** The bytes of a number, most significant first. */
type NumberBytes = (bytes: Uint8Array, offset: bigint, size: bigint) => Buffer;

const byteOrders: Readonly<Record<string, NumberBytes>> = {
  BE: (bytes, offset, size) => sliceOf(bytes, offset, offset + size),
  LE: (bytes, offset, size) => Buffer.from(sliceOf(bytes, offset, offset + size).toReversed()),
};

function unsignedOf(bytes: Buffer): bigint {
  if (bytes.length < 1 || bytes.length > 8) throw new RangeError("an integer has 1 to 8 bytes");
  return BigInt(`0x${bytes.toString("hex")}`);
}

/** Results are doubles, like JSON numbers, so that `/ 10` does not truncate. */
const numberReaders: Readonly<Record<string, (bytes: Buffer) => unknown>> = {
  uint: (bytes) => integerValue(unsignedOf(bytes)),
  int: (bytes) => integerValue(BigInt.asIntN(8 * bytes.length, unsignedOf(bytes))),
  float(bytes) {
    if (bytes.length !== 4 && bytes.length !== 8) throw new RangeError("a float has 4 or 8 bytes");
    return bytes.length === 4 ? floatValue(bytes.readFloatBE()) : doubleValue(bytes.readDoubleBE());
  },
};

function byteAt(bytes: Uint8Array, index: bigint): bigint {
  const byte = bytes[Number(index)];
  if (byte === undefined) throw evaluationError("index_out_of_range", "Bytes index out of range");
  return BigInt(byte);
}

const plainFunctions: Functions = {
  "size(bytes): int": (bytes: Uint8Array) => BigInt(bytes.length),
  "bytes.size(): int": (bytes: Uint8Array) => BigInt(bytes.length),
  "bytes.at(int): int": byteAt,
  "bytes.isText(): bool": isUtf8,
  "bytes.hex(): string": (bytes: Uint8Array) => bufferOf(bytes).toString("hex"),
  "bytes.base64(): string": (bytes: Uint8Array) => bufferOf(bytes).toString("base64"),
  "bytes.string(): string": (bytes: Uint8Array) => bufferOf(bytes).toString(),
};

export function addByteFunctions(functions: FunctionTable, limit: ValueLimit): void {
  functions.registerFunctions(plainFunctions);
  functions.registerFunction("bytes.json(): map", (bytes: Uint8Array) => {
    const text = bufferOf(bytes).toString();
    limit.admitJson(text);
    return parseJson(text);
  });
  const options = { directory: ".", bytesMax: textBytesMax, limit };
  const decoders = new Map<string, Decoder>();
  const decode = (data: Uint8Array | string, format: string): unknown => {
    // A string cannot name a `.proto` file.
    const decoder = decoders.get(format) ?? new Decoder(formatsOf(format), options);
    decoders.set(format, decoder);
    const { value } = decoder.decode(typeof data === "string" ? Buffer.from(data) : data);
    limit.count(memoryOf(value));
    return value;
  };
  functions.registerFunction("string.decode(string): dyn", decode);
  functions.registerFunction("bytes.decode(string): dyn", decode);
  functions.registerFunction("bytes.slice(int): bytes", (bytes: Uint8Array, start: bigint) => sliceOf(bytes, start));
  functions.registerFunction("bytes.slice(int, int): bytes", sliceOf);
  for (const [order, take] of Object.entries(byteOrders)) {
    for (const [kind, read] of Object.entries(numberReaders)) {
      const run = (bytes: Uint8Array, offset: bigint, size: bigint): unknown => read(take(bytes, offset, size));
      functions.registerFunction(`bytes.${kind}${order}(int, int): dyn`, run);
    }
  }
}
