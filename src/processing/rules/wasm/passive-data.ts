import { Opcode, readInstruction } from "./instruction.ts";
import { signed, type WasmReader, WasmWriter } from "./wasm-bytes.ts";

/** Kinds of data segments: active in memory 0, passive, or active with an explicit memory index. */
const Kind = { active: 0, passive: 1, named: 2 } as const;

/**
 * Rewrites a module's data segments as passive, so that V8 does not copy them into memory. That copy dominates
 * instantiation time, and is unnecessary for an instance restored from an image.
 * @returns the body of a function that copies the segments
 */
export function writePassiveData(reader: WasmReader, output: WasmWriter): WasmWriter {
  const loader = new WasmWriter().u32(0);
  const count = reader.u32();
  output.u32(count);
  for (let index = 0; index < count; index++) {
    const kind = reader.u32();
    if (kind === Kind.named) reader.u32();
    const address = kind === Kind.passive ? null : readAddress(reader);
    const length = reader.u32();
    const start = reader.at;
    reader.skip(length);
    output.raw(Kind.passive).u32(length).bytes(reader.bytes.subarray(start, reader.at));
    if (address === null) continue;
    // i32.const 0, i32.const length, memory.init, data.drop: what V8 does with active data.
    loader
      .bytes(address)
      .raw(0x41, 0, 0x41, ...signed(length), 0xfc, 8)
      .u32(index);
    loader.raw(0, 0xfc, 9).u32(index);
  }
  return loader.raw(0x0b);
}

/** The segment's offset expression, without its `end`. */
function readAddress(reader: WasmReader): Uint8Array {
  const start = reader.at;
  while (readInstruction(reader) !== Opcode.end);
  return reader.bytes.subarray(start, reader.at - 1);
}
