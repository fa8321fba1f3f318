import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { PacedPort, PacedChannel } from "../../../../test/fixtures/store/paced-ports.ts";
import { type FromStore, loadSharedJournal, type ToStore } from "../../../storage/store/mod.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import { restoreShard } from "./restore-shard.ts";

const SharedJournal = await loadSharedJournal();

// A shard has crashed, and its successor reads the store, which takes a while: what the others do meanwhile stands.

const seed = 5;

/**
 * Replaces shard 0. Once the successor has met the first entry of that kind, the rest of the store stays on its way
 * until `meanwhile` is done.
 */
async function replaceFirst(
  cluster: DurableCluster,
  kind: "session" | "retained",
  meanwhile: () => Promise<void>,
): Promise<void> {
  cluster.server.detach(0);
  cluster.network.remove(0);
  const state = { held: false, met: false };
  const ways = [new PacedChannel(), new PacedChannel()] as const;
  for (const way of ways) way.onSent = () => void setImmediate(() => state.held || way.step());
  const [storeEnd, shardEnd] = PacedPort.pair<FromStore, ToStore>(ways);
  cluster.server.attach(0, storeEnd);
  const journal = new SharedJournal({ port: shardEnd, shardIndex: 0, clock: cluster.clock, pace: systemClock });
  const { journals } = cluster;
  journals[0] = journal;
  journals[2] = journal;
  cluster.add();
  const successor = cluster.shards[2];
  assert.ok(successor !== undefined);
  const restorer = successor.restorer();
  const visit = restorer[kind].bind(restorer) as (...words: unknown[]) => void;
  Object.assign(restorer, {
    [kind]: (...words: unknown[]) => {
      visit(...words);
      state.held ||= !state.met;
      state.met = true;
    },
  });
  successor.restorer = () => restorer;
  const restored = restoreShard(successor, journal, silentLogger);
  while (!state.met) await cluster.pass();
  await meanwhile();
  for (let passes = 0; passes < 200; passes++) await cluster.pass();
  state.held = false;
  for (const way of ways) for (let left = way.waiting; left > 0; left--) setImmediate(() => way.step());
  await restored;
  await cluster.settled();
  // The one that has crashed is none to be stopped.
  cluster.shards.splice(0, 1);
}

test("a session that ends while a successor reads the store does not come back", async () => {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ folder: folder.path, shards: 2, seed });
  // All at once: they share a few commits.
  for (let number = 0; number < 1200; number++) {
    cluster.stream(0).connect(`other ${number}`, { properties: { sessionExpiryInterval: 1000 } });
  }
  await cluster.settled();
  (await cluster.persistent(0, "c")).disconnect();
  await cluster.settled();
  const client = await cluster.persistent(1, "c");
  assert.deepEqual(client.words(), ["connack present"]);
  await replaceFirst(cluster, "session", () => {
    client.send({ type: "disconnect", reasonCode: 0, properties: { sessionExpiryInterval: 0 } });
    return Promise.resolve();
  });
  // Not the sessions themselves: to print one, with all that hangs on it, takes for ever.
  const held = cluster.shards.map(({ sessions }) => sessions.get("c") !== null);
  assert.deepEqual(held, [false, false], "the session came back");
});

test("a retained message that comes while a successor reads the store, and finds an expired one, stays", async () => {
  using folder = testFolder();
  {
    await using cluster = await DurableCluster.start({ folder: folder.path, shards: 2, seed });
    const publisher = cluster.stream(1);
    publisher.connect("publisher");
    publisher.publish("r", "old", { qos: 1, retain: true, properties: { messageExpiryInterval: 1 } });
    await cluster.settled();
    await cluster.advance(2);
    await replaceFirst(cluster, "retained", () => {
      publisher.publish("r", "new", { qos: 1, retain: true });
      return Promise.resolve();
    });
  }
  await using cluster = await DurableCluster.start({ folder: folder.path, shards: 2, seed });
  const held = cluster.shards.map(({ retained }) => retained.get(topicName("r"))?.payload.toString());
  assert.deepEqual(held, ["new", "new"]);
});
