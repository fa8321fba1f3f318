import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as kafka from "@platformatic/kafka";
import { ManualClock, nextTurn } from "../../foundation/base/mod.ts";
import { batchOf } from "../../../test/contract/flow/system-under-test.ts";
import { problemOf } from "../../processing/sink/mod.ts";
import { readBatch } from "../../processing/flow/batch.ts";
import { FlowSteps } from "../../processing/flow/steps/flow-steps.ts";
import { topicIn, withParts } from "../../processing/flow/steps/step-message.ts";
import { FlowWriter, type WriterUpdate } from "../../processing/flow/worker/flow-writer.ts";
import { KafkaDriver, setupErrorOr } from "./kafka.ts";
import type { RecordSender, TopicRecord } from "./kafka-sender.ts";
import { KafkaTopics } from "./kafka-topics.ts";

/** A flow to a cluster that has only the topics in `existing`. */
function flowTo(topic: string, timeoutMilliseconds = 30_000) {
  const clock = new ManualClock();
  const existing = new Set(["known"]);
  const stored: string[] = [];
  const updates: WriterUpdate[] = [];
  const metadata = ({ topics }: { readonly topics: readonly string[] }): Promise<object> =>
    topics.every((name) => existing.has(name))
      ? Promise.resolve({ topics: new Map(topics.map((name) => [name, {}])) })
      : Promise.reject(new kafka.UserError("Unknown topic"));
  const topics = new KafkaTopics({ metadata } as unknown as kafka.Producer, kafka);
  const send: RecordSender["send"] = async (records, signal) => {
    if (signal.aborted)
      return { written: new Set(), refused: new Map(), unavailable: new Map(), failure: signal.reason };
    const { unavailable } = await topics.fetch(new Set(records.map((record) => record.topic)));
    const written = new Set(records.filter((record) => !unavailable.has(record.topic)));
    stored.push(...Array.from(written, (record) => record.topic));
    return { written, refused: new Map(), unavailable, failure: null };
  };
  const writer = new FlowWriter({
    steps: new FlowSteps([], { topic, key: "clientId" }),
    open: () => Promise.resolve(new KafkaDriver({ send, close: () => {} }, { topic, key: "", value: null }, clock)),
    timeoutMilliseconds,
    clock,
    onUpdate: (update) => void updates.push(update),
  });
  const advance = async (milliseconds: number): Promise<void> => {
    for (let passed = 0; passed < milliseconds; passed += 50) {
      await nextTurn();
      clock.advance(50);
    }
    await nextTurn();
  };
  return { writer, existing, stored, updates, advance, [Symbol.asyncDispose]: () => writer.close() };
}

describe("a Kafka topic that does not exist", () => {
  it("delays only the first batch that names it", async () => {
    await using flow = flowTo("text");
    const first = flow.writer.write(batchOf(["known", "unknown", "known"], 1));
    await flow.advance(5200);
    assert.deepEqual((await first).dead, [{ index: 1, reason: "the Kafka topic does not exist: unknown" }]);
    const { written, deadSummary } = await flow.writer.write(batchOf(["unknown", "known"], 4));
    assert.deepEqual([written, deadSummary], [1, "the Kafka topic does not exist"]);
    assert.deepEqual([flow.stored, flow.updates], [["known", "known", "known"], []]);
  });

  it("gets its records if it is created during the grace period", async () => {
    await using flow = flowTo("text");
    const writing = flow.writer.write(batchOf(["new", "known"], 1));
    await flow.advance(4000);
    flow.existing.add("new");
    await flow.advance(200);
    assert.deepEqual([(await writing).dead, flow.stored], [[], ["known", "new"]]);
  });

  it("makes a dead letter also if the write timeout is shorter than the grace period", async () => {
    await using flow = flowTo("text", 1000);
    const writing = flow.writer.write(batchOf(["unknown", "known"], 1));
    await flow.advance(12_000);
    assert.deepEqual([(await writing).dead.map(({ index }) => index), flow.stored], [[0], ["known"]]);
  });

  for (const topic of ["'missing'", '"miss" + string(1)']) {
    it(`pauses the flow if the topic is the constant ${topic}`, async () => {
      await using flow = flowTo(topic);
      flow.writer.write(batchOf(["1"], 1)).catch(() => {});
      await flow.advance(5200);
      assert.match(JSON.stringify(flow.updates), /^\[\{"state":"paused","error":"the Kafka topic does not exist: miss/);
    });
  }
});

it("a connection that is lost during the SASL handshake is not a configuration error", () => {
  const cause = new kafka.NetworkError("Connection closed");
  const error = new kafka.AuthenticationError("Cannot find a suitable SASL mechanism.", { cause });
  assert.equal(problemOf(setupErrorOr(new kafka.NetworkError("failed", { cause: error }))).isPermanent, false);
});

it("a tenant's record has the local topic and the tenant as headers, and keeps the partition of its topic", async () => {
  const sent: TopicRecord[] = [];
  const send: RecordSender["send"] = async (records) => {
    sent.push(...records);
    return { written: new Set(records), refused: new Map(), unavailable: new Map(), failure: null };
  };
  const driver = new KafkaDriver({ send, close: () => {} }, { topic: '"t"', key: "", value: null }, new ManualClock());
  const names = ["a/ü", "$x/b"].map((local) => topicIn("acme", local) ?? assert.fail(local));
  const messages = readBatch(batchOf(["1", "2"], 1)).map(({ number, publication }, index) => {
    return { number, publication: withParts(publication, { topic: names[index] ?? assert.fail() }) };
  });
  const { rows } = await new FlowSteps([], { topic: '"t"', key: "null" }).run(messages);
  assert.deepEqual(await driver.write([...rows.keys()], new AbortController().signal), []);
  assert.deepEqual(
    sent.map(({ group, headers }) => [group, ...headers.slice(1).map((header) => header.join("="))]),
    [
      [names[0]?.name, "mqtt-topic=a/ü", "akasa-tenant=acme"],
      [names[1]?.name, "mqtt-topic=$x/b", "akasa-tenant=acme"],
    ],
  );
});
