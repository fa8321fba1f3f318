import assert from "node:assert/strict";
import { it } from "node:test";
import { nextTurn } from "../../../foundation/base/mod.ts";
import type { TopicFilter } from "../../../foundation/protocol/mod.ts";
import type { LocalClient } from "../../../mqtt/session/mod.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { contentOf } from "../retry-envelope.ts";
import { type MoveNames, moveOf, QueueMove } from "./queue-move.ts";

const names = { from: "old", to: "new" };

function open({ shard }: DurableBroker, name: string, received: string[] = []): LocalClient {
  return shard.openLocalClient({
    clientId: `$flow/${name}`,
    queueLimits: { queuedMessagesMax: 1e6, storedMessagesMax: 0, queuedBytesMax: 1e9 },
    windowMessages: 0xffff,
    windowBytes: Infinity,
    receive: (publication) => void received.push(contentOf(publication).payload.toString()),
  });
}

/** Publishes the next `count` numbers. */
async function publish(broker: DurableBroker, sent: string[], count: number): Promise<void> {
  const publisher = broker.stream();
  publisher.connect(`p${sent.length}`);
  for (let left = count; left > 0; left--) {
    sent.push(String(sent.length));
    publisher.publish("r", sent.at(-1) ?? "", { qos: 0 });
  }
  await broker.stored();
}

function startMove({ shard, clock }: DurableBroker, moved: MoveNames = names): QueueMove {
  const openClient = shard.openLocalClient.bind(shard);
  const move = new QueueMove(moved, { openClient, sessions: shard.sessions.local, wallTimeOf: Number, clock });
  void move.run();
  return move;
}

async function advanceUntil(broker: DurableBroker, condition: () => boolean): Promise<void> {
  while (!condition()) {
    broker.clock.advance(2);
    await nextTurn();
  }
}

for (const phase of ["merge", "return"] as const) {
  it(`a move that stops in its ${phase} phase continues after a restart, in order and without loss`, async () => {
    using folder = testFolder();
    const sent: string[] = [];
    {
      await using broker = await DurableBroker.start(folder.path);
      for (const name of ["old", "new"]) {
        const client = open(broker, name);
        client.subscribe(["r" as TopicFilter]);
        await publish(broker, sent, 2500);
        if (name === "old") client.subscribe([]);
        client.close();
        broker.clock.advance(10);
      }
      const move = startMove(broker);
      const target = broker.shard.sessions.local.get("$flow/new");
      const isReturning = (): boolean => move.transfer.subscriptions.size > 0 && (target?.load ?? 0) > 0;
      await advanceUntil(broker, () => (phase === "merge" ? move.transfer.load > 0 : isReturning()));
      move.stop();
      await publish(broker, sent, 10);
    }
    await using broker = await DurableBroker.start(folder.path, 1);
    const { local } = broker.shard.sessions;
    assert.deepEqual(Array.from(local.keys(), moveOf).filter(Boolean), [names]);
    startMove(broker);
    await publish(broker, sent, 10);
    await advanceUntil(broker, () => !local.has("$flow/new/from/old"));
    await publish(broker, sent, 10);
    const received: string[] = [];
    open(broker, "new", received).pumpLater();
    await advanceUntil(broker, () => local.get("$flow/new")?.queued === 0 && received.length >= sent.length);
    assert.deepEqual(received, sent);
    assert.equal(local.has("$flow/old"), false);
  });
}

for (const moment of ["before", "during"] as const) {
  it(`a rename's move that stops ${moment} its merge keeps each message of the overlap once`, async () => {
    using folder = testFolder();
    const sent: string[] = [];
    {
      await using broker = await DurableBroker.start(folder.path);
      const clients = ["old", "new"].map((name) => open(broker, name));
      for (const client of clients) client.subscribe(["r" as TopicFilter]);
      for (const client of clients) client.close();
      await publish(broker, sent, 5000);
      const move = startMove(broker, { ...names, hasOverlap: true });
      if (moment === "during") await advanceUntil(broker, () => move.transfer.load > 0);
      move.stop();
      await broker.stored();
    }
    await using broker = await DurableBroker.start(folder.path, 1);
    const { local } = broker.shard.sessions;
    startMove(broker);
    await advanceUntil(broker, () => !local.has("$flow/new/from/old"));
    assert.equal(local.get("$flow/new")?.load, sent.length);
  });
}
