import assert from "node:assert/strict";
import { it } from "node:test";

import { silentLogger } from "../../../foundation/base/mod.ts";
import { WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import { InactiveQueues } from "./inactive-queues.ts";
import { windowsClientIdOf } from "./stored-windows.ts";

const steps = [{ time: { from: "payload", unit: "s" } }, { window: { seconds: 60 } }] as const;

/** Closes two windows, removes the flow's file, and lets two days pass. */
async function orphan(
  setup: WindowedFlow,
  { isRenamed = false, seconds: waited = 2 * 86_400 } = {},
): Promise<InactiveQueues> {
  const { shard, clock } = setup.broker;
  await setup.send([1, 61]);
  await setup.wait(70);
  setup.flow.close();
  const queues = new InactiveQueues({
    openClient: shard.openLocalClient.bind(shard),
    sessions: shard.sessions.local,
    clock,
    wallTimeOf: Number,
    ownerOf: () => ({ kind: "none", reason: "no file" }),
    isRenamed: () => isRenamed,
    onMoved() {},
    logger: silentLogger,
  });
  for (const seconds of [1, waited, 1]) {
    queues.update();
    await setup.broker.advance(seconds);
  }
  return queues;
}

it("the closed windows of a flow without a file are reported", async () => {
  await using setup = new WindowedFlow(steps);
  const [status] = (await orphan(setup)).read([]);
  assert.deepEqual(
    [status?.state, status?.error, status?.orphanedMessages],
    ["orphaned", "no file; time windows: 0 open, 2 closed", 2],
  );
});

it("the closed windows of a flow take a backlog when its file returns after days", async () => {
  await using setup = new WindowedFlow(steps);
  (await orphan(setup)).release("pumps");
  setup.open(steps);
  await setup.send([62]);
  await setup.wait(70);
  assert.equal(setup.upserted.join(" "), "1 61,62");
});

it("deleting an orphaned queue deletes its closed windows", async () => {
  await using setup = new WindowedFlow(steps);
  const queues = await orphan(setup);
  await queues.delete("pumps");
  assert.deepEqual([queues.read([]), setup.broker.shard.sessions.local.has(windowsClientIdOf("pumps"))], [[], false]);
});

it("the queue of a stuck rename is reported as orphaned", async () => {
  await using setup = new WindowedFlow(steps);
  assert.equal((await orphan(setup, { isRenamed: true })).read([])[0]?.state, "orphaned");
});

it("the queue of a rename is reported as moving for two minutes", async () => {
  await using setup = new WindowedFlow(steps);
  assert.equal((await orphan(setup, { isRenamed: true, seconds: 110 })).read([])[0]?.state, "moving");
});

for (const isRenamed of [true, false]) {
  it(`windows with a length are ${isRenamed ? "kept for a stuck rename" : "deleted without a rename"}`, async () => {
    await using setup = new WindowedFlow([{ window: { length: 5 } }]);
    await orphan(setup, { isRenamed });
    assert.equal(setup.broker.shard.sessions.local.has(windowsClientIdOf("pumps")), isRenamed);
  });
}
