import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { ModulePayloads } from "./module-payload.ts";

type Payload = Readonly<Record<string, unknown>>;

function throughModule(input: string, change: (parsed: Payload) => unknown): string {
  const output = change(JSON.parse(input) as Payload);
  return Buffer.from(new ModulePayloads().bytesOf(output, Buffer.from(input))).toString();
}

describe("numbers that a module reads with JSON.parse", () => {
  const members = `"n":1767225600123456789,"a":{"b":1e400,"c":1.00000000000000000001},"l":[9007199254740992,9007199254740993]`;
  const input = `{${members}}`;

  it("keep their digits in an object, a string and bytes", () => {
    for (const encode of [(one: unknown) => one, JSON.stringify, (one: unknown) => Buffer.from(JSON.stringify(one))]) {
      assert.equal(
        throughModule(input, (parsed) => encode({ ...parsed, count: 1 })),
        `{${members},"count":1}`,
      );
    }
  });

  it("keep their digits under another key", () => {
    assert.equal(
      throughModule(input, ({ n }) => ({ list: [n] })),
      '{"list":[1767225600123456789]}',
    );
  });

  it("fail the message if the original is ambiguous", () => {
    assert.throws(() => throughModule(input, ({ l }) => ({ l: (l as number[]).slice(1) })), /read them as bigint/);
  });

  it("do not replace what the module has computed", () => {
    assert.equal(
      throughModule(input, () => ({ n: 5 })),
      '{"n":5}',
    );
    assert.equal(
      throughModule(input, () => ({ n: 1767225600123456800n })),
      '{"n":1767225600123456800}',
    );
    assert.equal(
      throughModule(input, () => '{"n":1767225600123456790}'),
      '{"n":1767225600123456790}',
    );
  });
});
