import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "node:test";
import { heldBytes } from "../../../test/kit/collect-garbage.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { AkasaError } from "../../foundation/base/mod.ts";
import { exportLines, headLine } from "./export-lines.ts";
import { importLines } from "./import-lines.ts";

const time = 1_700_000_000_000;
const message = {
  topic: "a",
  qos: 1,
  retain: false,
  payload: "eA==",
  properties: { userProperties: [["k", "v"]] },
  expirySeconds: null,
  arrived: time,
  publisher: "p",
};
const common = {
  filter: "#",
  extraFilters: ["$SYS/#"],
  messagesMax: null,
  bytesMax: null,
  source: "api",
  nextOffset: 10_000,
};
const stream = { kind: "stream", name: "s", ...common, ageSecondsMax: null };
const queue = {
  kind: "queue",
  name: "q",
  ...common,
  attemptsMax: 3,
  ackTimeoutSeconds: 5,
  retryDelaySeconds: 0,
  retryDelaySecondsMax: 9,
  orderBy: "levels:1",
  workerQosMin: 1,
  deadLetterAgeSecondsMax: 60,
  whenFull: "refuse",
  totals: { acknowledged: 7, redelivered: 8, expired: 9 },
};
const session = { kind: "session", clientId: "c", expirySeconds: 9, offlineSince: 0, sentTo: 0, receiveMaximum: 5 };
const cursor = { kind: "cursor", stream: "s", clientId: "c", filter: "$stream/s", offset: 3 };

function record(offset: number, timestamp = time): object {
  return { kind: "stream-message", stream: "s", offset, timestamp, message };
}

function job(offset: number, attempts = 0): object {
  return { kind: "queue-message", queue: "q", offset, attempts, message };
}

function newFolder(): string {
  return join(temporaryFolder("archive"), "data");
}

async function importInto(folder: string, lines: Iterable<object>): Promise<void> {
  function* texts(): Generator<string> {
    yield headLine;
    for (const line of lines) yield JSON.stringify(line);
    yield '{"kind":"end"}';
  }
  await importLines(folder, Readable.from(texts()));
}

describe("an archive with streams and queues", () => {
  it("is exported as it was imported, including gaps and empty streams", async () => {
    const lines = [
      session,
      stream,
      record(5),
      record(6, time + 9),
      record(9999, time + 9),
      cursor,
      { ...stream, name: "empty", source: "removed", ageSecondsMax: 60 },
      { ...queue, source: "configuration" },
      job(2, 1),
      { ...job(4, 3), kind: "dead-letter", failure: "timeout", failedAt: time + 1 },
      job(5),
      { ...stream, name: "sparse", orderBy: "levels:0", wasCompacted: true, messagesMax: 2 },
      { ...record(0), stream: "sparse" },
      { kind: "erased", stream: "sparse", offset: 1, count: 9990 },
      { ...record(9991), stream: "sparse" },
      { kind: "erased", stream: "sparse", offset: 9992, count: 8 },
      {
        kind: "consumer-group",
        stream: "s",
        name: "g",
        filter: "a/#",
        nextOffset: 7,
        pending: [[5, "a"]],
        totals: queue.totals,
      },
    ];
    const folder = newFolder();
    await importInto(folder, lines);
    const exported: unknown[] = [];
    for await (const line of exportLines(folder)) exported.push(JSON.parse(line));
    assert.deepEqual(exported.slice(1, -1), lines);
  });

  const malformed: readonly (readonly [string, readonly object[], RegExp])[] = [
    ["a message without its stream", [record(0)], /no preceding stream line for "s"/],
    ["a repeated stream", [stream, stream], /duplicate stream "s"/],
    ["a repeated offset", [queue, job(1), job(1)], /offset 1 is not above/],
    ["an offset beyond the end", [stream, record(10_000)], /not below nextOffset/],
    ["a negative offset", [stream, record(-1)], /invalid stream-message line: "offset"/],
    ["a decreasing timestamp", [stream, record(0, time + 1), record(1)], /before the previous/],
    ["an invalid name", [{ ...stream, name: "a#" }], /invalid stream name/],
    ["an invalid filter", [{ ...queue, filter: "#/a" }], /invalid queue filter/],
    ["an invalid limit", [{ ...queue, attemptsMax: 0 }], /invalid queue line: "attemptsMax"/],
    ["an unknown field", [{ ...stream, extra: 1 }], /invalid stream line: .*"extra"/],
    ["a cursor without its session", [stream, cursor], /no preceding session line/],
    ["a cursor beyond the end", [session, stream, { ...cursor, offset: 10_001 }], /above nextOffset/],
  ];
  for (const [name, lines, reason] of malformed) {
    it(`is rejected for ${name}, and leaves no directory`, async () => {
      const folder = newFolder();
      await assert.rejects(importInto(folder, lines), (error: unknown) => {
        assert.ok(error instanceof AkasaError && error.code === "file_malformed", String(error));
        assert.match(error.message, new RegExp(`line ${lines.length + 1}\\b`));
        assert.match(error.message, reason);
        return true;
      });
      assert.equal(existsSync(folder), false);
    });
  }

  it("is imported and exported without holding a large stream in memory", async () => {
    const [count, payloadBytes] = [800, 100_000];
    const large = { ...message, payload: Buffer.alloc(payloadBytes).toString("base64") };
    const before = heldBytes();
    const grown: number[] = [];
    function* lines(): Generator<object> {
      yield { ...stream, nextOffset: count };
      for (let offset = 0; offset < count; offset++) yield { ...record(offset), message: large };
      grown.push(heldBytes() - before);
    }
    const folder = newFolder();
    await importInto(folder, lines());
    let exported = 0;
    for await (const _ of exportLines(folder)) if (++exported % (count / 2) === 0) grown.push(heldBytes() - before);
    assert.equal(exported, count + 3);
    assert.ok(Math.max(...grown) < (count * payloadBytes) / 2, grown.join(", "));
  });
});
