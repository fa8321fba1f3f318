import assert from "node:assert/strict";
import fc from "fast-check";

import { fuzz, type FuzzBudget, fuzzFromCommandLine } from "../../../test/kit/fuzz-run.ts";
import { isTopicName } from "../../../src/foundation/protocol/mod.ts";
import { GuestMemory } from "../../../src/processing/rules/wasm/guest-memory.ts";
import { OutputReader } from "../../../src/processing/rules/wasm/guest-output.ts";
import { checkReached, Reached } from "./reached.ts";

const memoryBytes = 512;
const limits = { messages: 4, bytes: 300 };

/** Offset of a memory region filled with letters, so that some topics are valid. */
const lettersAt = 448;

/** Kind, QoS, RETAIN and reason code: unchanged, changed with QoS 1, refused with 0x97. */
const heads = [0, 0x0101, 0x9700_0002 | 0] as const;

/** Mostly small numbers, as in real output. */
const word = fc.oneof(fc.nat(3), fc.nat(memoryBytes), fc.integer(), fc.constantFrom(...heads));

/** An offset and a length. */
const range = fc.oneof(
  fc.constant([0, 0]),
  fc.tuple(fc.integer({ min: lettersAt, max: memoryBytes }), fc.nat(20)),
  fc.tuple(word, word),
);
const record = fc
  .tuple(fc.integer({ min: -1, max: 3 }), fc.constantFrom(...heads), range, range, range)
  .map(([source, head, ...places]) => [source, head, ...places.flat(), 0, 0]);

/** Output that is mostly well-formed. */
const output = fc.array(record, { minLength: 1, maxLength: 4 }).map((records) => [records.length, ...records.flat()]);

function survive([words, at, bytes]: [number[], number, number], reached: Reached): void {
  const buffer = new ArrayBuffer(memoryBytes);
  new Int32Array(buffer).set(words.slice(0, memoryBytes / 4));
  Buffer.from(buffer).fill("a/b", lettersAt);
  try {
    const results = new OutputReader(new GuestMemory({ buffer, grow: () => 0 }), limits).read(at, bytes, 3);
    assert.ok(results.length <= limits.messages);
    const fields = results.flatMap(({ topic, payload, properties }) => [payload, properties, Buffer.from(topic ?? "")]);
    assert.ok(fields.reduce((sum, field) => sum + (field?.length ?? 0), 0) <= limits.bytes);
    for (const { kind, topic, payload, source } of results) {
      assert.ok(topic === null || isTopicName(topic));
      assert.ok(source >= -1 && source < 3);
      reached.add(source < 0 ? "a new message" : kind);
      if (payload !== null) reached.add("a payload");
    }
  } catch (error) {
    if (!(error instanceof RangeError || error instanceof TypeError)) throw error;
    reached.add("invalid output");
  }
}

/** Any module output is either read within the limits or rejected. */
export function run(budget: FuzzBudget): number {
  const reached = new Reached();
  const words = fc.oneof(fc.array(word, { minLength: 12, maxLength: memoryBytes / 4 }), output);
  const begin = fc.oneof({ weight: 4, arbitrary: fc.constant(0) }, { weight: 1, arbitrary: fc.nat(0xffff_ffff) });
  const length = fc.oneof(fc.constant(memoryBytes), fc.nat(memoryBytes), fc.nat(0xffff_ffff));
  const tried = fuzz(
    fc.property(fc.tuple(words, begin, length), (input) => survive(input, reached)),
    budget,
  );
  checkReached(reached, tried, ["unchanged", "changed", "refused", "a new message", "a payload", "invalid output"]);
  return tried;
}

if (import.meta.main) fuzzFromCommandLine("rules/any-answer", run);
