import assert from "node:assert/strict";
import { it } from "node:test";

import { GuestTrap } from "../wasm/guest.ts";
import type { Outcome } from "./batch.ts";
import { RuleThread } from "./rule-thread.ts";

const program = new URL("../../../../test/fixtures/rules/batch-runner.ts", import.meta.url);
const header = { id: 0, at: 0, publisherId: "", userName: "", tenant: "", qos: 0, retain: false } as const;

/** Returns the payload and the batch size of each message, or the reason of its trap. */
async function run(topics: readonly string[]): Promise<string[]> {
  const thread = new RuleThread({
    program,
    file: "",
    digest: "",
    dataDigest: "",
    workerOptions: () => ({}),
  });
  const outcomes = topics.map((topic) => {
    const body = {
      payload: Buffer.from(topic),
      payloadStart: 0,
      payloadEnd: topic.length,
      properties: Buffer.of(1, 1),
    };
    return new Promise<Outcome>((resolve) => {
      thread.run({ ...header, ...body, topic, expirySeconds: -1 }, { onOutcome: resolve });
    });
  });
  thread.close();
  return (await Promise.all(outcomes)).map((outcome) => {
    assert.ok(outcome !== null && outcome !== "dropped");
    if (outcome instanceof GuestTrap) return outcome.reason;
    return `${outcome.payload?.toString("utf8", outcome.payloadStart, outcome.payloadEnd)} of ${outcome.topic}`;
  });
}

it("the waiting messages form one batch", async () => {
  assert.deepEqual(await run(["a", "bb", "c"]), ["a of 3", "bb of 3", "c of 3"]);
});

it("a message that crashes the thread fails alone", async () => {
  assert.deepEqual(await run(["a", "crash", "c"]), ["a of 1", "trap", "c of 1"]);
});
