// The topics that an unfinished replay omits, because the session has had their QoS 2 messages live.
import assert from "node:assert/strict";
import { it } from "node:test";
import { changed, Scene, small, states } from "../../../../test/fixtures/shard/replay-scene.ts";
import { jobs } from "../../../../test/fixtures/shard/worker-pool.ts";
import type { TopicName } from "../../../foundation/protocol/mod.ts";
import { recordSessionsAgain } from "./after-repair.ts";
import type { Session } from "../../../mqtt/session/mod.ts";

const stored = { shards: 1, isDurable: true };
/** These topics follow all states in the order of the walk. */
const later = (count: number): string[] => jobs(count, "s/z/");

const shardOf = (scene: Scene) => scene.pool.shards[0] ?? assert.fail();
const sessionOf = (scene: Scene): Session => shardOf(scene).sessions.get("reader") ?? assert.fail();

function skippedBy(scene: Scene): number {
  const session = sessionOf(scene);
  return session.context.replays.positionsOf(session).flatMap(({ records }) => records.slice(1)).length;
}

/** Returns the topics that the replay has neither sent nor skipped. */
function awaited(scene: Scene, topics: readonly string[] = states): string[] {
  const session = sessionOf(scene);
  const position = session.context.replays.positionsOf(session)[0] ?? assert.fail();
  return topics.filter((topic) => position.awaits(topic as TopicName));
}

function fillMemory(scene: Scene): () => void {
  const { ledger } = shardOf(scene).memory;
  let bytes = 0;
  for (ledger.sample(); ledger.filled < 0.91; bytes += 100_000) ledger.charge(100_000);
  return () => ledger.charge(-bytes);
}

for (const ending of ["delivery", "unsubscribe", "clean start"]) {
  it(`are charged to the memory budget until the ${ending}`, async () => {
    const charges = [];
    for (const qos of [1, 2] as const) {
      await using scene = await Scene.start(stored, ["s/#"], { ...small, when_queue_full: "drop_oldest" });
      const charged = (): number => shardOf(scene).memory.ledger.sample().heapBytes;
      await scene.leave();
      await scene.publish(later(1000), "", { qos });
      const during = charged();
      if (ending === "clean start") await scene.pool.connect("reader", 0, { cleanStart: true });
      else await scene.connect();
      if (ending === "unsubscribe") scene.reader.unsubscribe("s/#");
      if (ending !== "clean start") await scene.read();
      charges.push({ during, after: charged() });
    }
    const [without, withSkips] = charges as [(typeof charges)[0], (typeof charges)[0]];
    assert.ok(withSkips.during - without.during > 50_000, JSON.stringify(charges));
    assert.ok(Math.abs(withSkips.after - without.after) < 5000, JSON.stringify(charges));
  });
}

it("do not grow without memory, and the replay then sends the newest values", async () => {
  await using scene = await Scene.start(stored);
  await scene.leave();
  const last = awaited(scene).slice(-5);
  const free = fillMemory(scene);
  await scene.publish(last, "");
  assert.equal(skippedBy(scene), 0);
  assert.deepEqual(scene.pool.dropped, { all_queues_full: 5 });
  free();
  await scene.assertRest(states);
});

it("cause no drop of other messages without memory", async () => {
  await using scene = await Scene.start(stored);
  await scene.leave();
  const free = fillMemory(scene);
  await scene.publish(["s/event"], "", { retain: false });
  free();
  await scene.assertRest([...states, "s/event"]);
});

it("make the broker refuse the publisher without memory, with when_queue_full: refuse", async () => {
  await using scene = await Scene.start(stored, ["s/#"], { ...small, when_queue_full: "refuse" });
  await scene.leave();
  fillMemory(scene);
  const last = awaited(scene)[0] ?? assert.fail();
  const hub = await scene.pool.connect("hub", 0, { cleanStart: true });
  hub.publish(last, last, { qos: 2, retain: true });
  while (hub.inbox.length < 2) await scene.pool.settled();
  assert.deepEqual(
    hub.inbox.flatMap((packet) => (packet.type === "pubrec" ? [packet.reasonCode] : [])),
    [0x97],
  );
});

for (const [churned, isPruned] of [
  [2000, false],
  [6000, true],
] as const) {
  it(`are ${isPruned ? "pruned" : "kept"} after ${churned} deletions, and no state is repeated`, async () => {
    await using scene = await Scene.start(stored, ["s/#"], { ...small, when_queue_full: "drop_oldest" });
    await scene.leave();
    await scene.publish(changed, " new");
    const before = skippedBy(scene);
    const rest = awaited(scene);
    const topics = later(churned);
    for (let start = 0; start < churned; start += 100) {
      await scene.publish(topics.slice(start, start + 100), "");
      await scene.publish(topics.slice(start, start + 100), "", { payload: new Uint8Array() });
    }
    if (isPruned) assert.ok(skippedBy(scene) <= 2 * (states.length + 100 + 1024));
    else assert.equal(skippedBy(scene), before + churned);
    await scene.interrupt();
    assert.deepEqual(awaited(scene), rest);
    await scene.connect();
    await scene.read();
    const received = scene.received.filter((text) => text !== "");
    assert.deepEqual(received, [...new Set(received)]);
    assert.ok(rest.every((topic) => received.includes(topic)));
  });
}

it("are recorded again after a repair of the store has lost them", async () => {
  await using scene = await Scene.start(stored);
  await scene.read(60);
  await scene.leave();
  const last = awaited(scene).slice(-3);
  await scene.publish(last, "");
  const session = sessionOf(scene);
  const durable = session.durable ?? assert.fail();
  for (const { records } of session.context.replays.positionsOf(session))
    for (const record of records) durable.log.unsubscribed(durable.session, record);
  await recordSessionsAgain([session], shardOf(scene).journal);
  await scene.interrupt();
  await scene.assertRest(states);
});

it("let a clean session get each state once, also a state that changes or precedes an event", async () => {
  await using scene = await Scene.start(stored, []);
  await scene.leave();
  await scene.connect({ cleanStart: true, properties: { receiveMaximum: 5 } });
  await scene.subscribe("s/#");
  await scene.read(60);
  await scene.publish(changed, " new");
  await scene.publish(states.slice(1, 4), " event", { retain: false });
  await scene.read();
  assert.deepEqual(scene.received, [...new Set(scene.received)]);
  assert.deepEqual(new Set(scene.received.map((text) => text.split(" ")[0])), new Set(states));
  assert.equal(scene.received.filter((text) => text.includes(" ")).length, changed.length + 3);
  assert.deepEqual(sessionOf(scene).context.replays.positionsOf(sessionOf(scene)), []);
});
