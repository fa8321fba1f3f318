/** An invalid or unsupported module. The message is meant for the module's author. */
export class ModuleError extends Error {
  override readonly name = "ModuleError";
}

/** Reads the binary format of WebAssembly (core specification, chapter 5). */
export class WasmReader {
  readonly bytes: Uint8Array;
  at: number;
  readonly end: number;

  constructor(bytes: Uint8Array, start: number, end: number) {
    this.bytes = bytes;
    this.at = start;
    this.end = end;
  }

  byte(): number {
    if (this.at >= this.end) throw new ModuleError("is truncated");
    return this.bytes[this.at++] as number;
  }

  /** Reads an unsigned LEB128 number, which may be padded. */
  u32(): number {
    let value = 0;
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.byte();
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    throw new ModuleError("has a number that is too long");
  }

  /** Skips an LEB128 number. A 64-bit number takes at most ten bytes. */
  skipNumber(): void {
    for (let count = 0; count < 10; count++) {
      if (this.byte() < 0x80) return;
    }
    throw new ModuleError("has a number that is too long");
  }

  skip(count: number): void {
    if (count > this.end - this.at) throw new ModuleError("is truncated");
    this.at += count;
  }

  name(): string {
    const length = this.u32();
    const start = this.at;
    this.skip(length);
    return Buffer.from(this.bytes.buffer, this.bytes.byteOffset + start, length).toString("utf8");
  }
}

/** Collects the pieces of a module without copying them until the end. */
export class WasmWriter {
  readonly #pieces: Uint8Array[] = [];
  size = 0;

  bytes(piece: Uint8Array): this {
    if (piece.length > 0) this.#pieces.push(piece);
    this.size += piece.length;
    return this;
  }

  raw(...values: readonly number[]): this {
    return this.bytes(Uint8Array.from(values));
  }

  u32(value: number): this {
    return this.bytes(unsigned(value));
  }

  name(text: string): this {
    const bytes = Buffer.from(text);
    return this.u32(bytes.length).bytes(bytes);
  }

  append(inner: WasmWriter): this {
    // No spread: a large module has more pieces than a call may have arguments.
    for (const piece of inner.#pieces) this.#pieces.push(piece);
    this.size += inner.size;
    return this;
  }

  /** Appends another writer's bytes with a length prefix. */
  sized(inner: WasmWriter): this {
    return this.u32(inner.size).append(inner);
  }

  section(id: number, content: WasmWriter): this {
    return this.raw(id).sized(content);
  }

  result(): Uint8Array<ArrayBuffer> {
    const all = new Uint8Array(this.size);
    let at = 0;
    for (const piece of this.#pieces) {
      all.set(piece, at);
      at += piece.length;
    }
    return all;
  }
}

function unsigned(value: number): Uint8Array {
  const bytes: number[] = [];
  let rest = value;
  while (rest >= 0x80) {
    bytes.push((rest % 0x80) | 0x80);
    rest = Math.floor(rest / 0x80);
  }
  return Uint8Array.of(...bytes, rest);
}

/** Encodes a signed LEB128 number, such as the operand of i64.const. */
export function signed(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  while (rest >= 0x40 || rest < -0x40) {
    bytes.push((((rest % 0x80) + 0x80) % 0x80) | 0x80);
    rest = Math.floor(rest / 0x80);
  }
  return [...bytes, rest & 0x7f];
}
