import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { changed, Scene, states } from "../../../../test/fixtures/shard/replay-scene.ts";
import { kinds } from "../../../../test/fixtures/shard/worker-pool.ts";

/** Asserts that each changed state has arrived once, after its old value if that came at all. */
function assertChanged({ received }: Scene, topics: readonly string[], suffix: string): void {
  assert.deepEqual(received, [...new Set(received)]);
  const last = new Map(received.map((text) => [text.replace(suffix, ""), text]));
  assert.deepEqual(last, new Map(states.map((topic) => [topic, topics.includes(topic) ? topic + suffix : topic])));
}

for (const kind of kinds.filter(({ shards, isDurable }) => isDurable || shards > 1)) {
  describe(`QoS 2 states beyond the queue's limit (${kind.shards} shards, stored: ${kind.isDurable})`, () => {
    it("arrive once through many crashes or moves", async () => {
      await using scene = await Scene.start(kind);
      for (let count = 0; count < states.length; count += 13) {
        await scene.read(count);
        await scene.interrupt();
        await scene.connect();
      }
      await scene.interrupt();
      await scene.assertRest(states);
    });

    it("arrive once if the client keeps changing its shard", async () => {
      await using scene = await Scene.start(kind);
      for (let count = 0; count < states.length; count += 17) {
        await scene.read(count);
        if (count % 2 === 0) await scene.leave();
        await scene.connect();
      }
      await scene.assertRest(states);
    });

    for (const moment of ["connected", "offline", "interrupted"] as const) {
      it(`do not repeat a value that was published while the client was ${moment}`, async () => {
        await using scene = await Scene.start(kind);
        await scene.read(60);
        if (moment === "offline") await scene.leave();
        if (moment === "interrupted") await scene.interrupt();
        await scene.publish(changed, " new");
        if (kind.isDurable || moment === "connected") await scene.interrupt();
        await scene.connect();
        await scene.read(120);
        await scene.interrupt();
        await scene.connect();
        await scene.read();
        assertChanged(scene, changed, " new");
      });
    }

    it("include the new values that the full queue has dropped", async () => {
      await using scene = await Scene.start(kind);
      await scene.leave();
      await scene.publish(states, " new");
      if (kind.isDurable) await scene.interrupt();
      await scene.connect();
      await scene.read();
      assert.deepEqual(scene.received, [...new Set(scene.received)]);
      assert.equal(new Set(scene.received.map((text) => text.replace(" new", ""))).size, states.length);
    });

    it("do not repeat a state that was sent ahead of a live message", async () => {
      await using scene = await Scene.start(kind);
      await scene.read(30);
      await scene.publish(changed.slice(0, 3), " event", { retain: false });
      await scene.leave();
      if (kind.isDurable) await scene.interrupt();
      await scene.assertRest([...states, ...changed.slice(0, 3).map((topic) => `${topic} event`)]);
    });

    it("arrive once for each of two overlapping subscriptions", async () => {
      await using scene = await Scene.start(kind, ["s/#", "s/+"]);
      await scene.read(100);
      await scene.interrupt();
      await scene.assertRest([...states, ...states]);
    });

    it("start again after a second SUBSCRIBE", async () => {
      await using scene = await Scene.start(kind);
      await scene.read(100);
      await scene.subscribe("s/#");
      await scene.interrupt();
      await scene.connect();
      await scene.read();
      const counts = states.map((topic) => scene.received.filter((text) => text === topic).length);
      assert.ok(counts.every((count) => count === 1 || count === 2));
      assert.ok(counts.filter((count) => count === 2).length >= 100);
    });

    it("all arrive if the subscription's QoS rises to 2 during the replay", async () => {
      await using scene = await Scene.start(kind, []);
      await scene.subscribe("s/#", { qos: 1 });
      await scene.subscribe("s/#", { qos: 2, retainHandling: 2 });
      await scene.read(100);
      await scene.interrupt();
      await scene.connect();
      await scene.read();
      assert.deepEqual(new Set([...scene.received, ...scene.receivedAtQos1]), new Set(states));
      assert.deepEqual(scene.received, [...new Set(scene.received)]);
    });

    it("leave no position behind once they have arrived", async () => {
      await using scene = await Scene.start(kind);
      await scene.publish(changed, " new");
      await scene.read();
      await scene.interrupt();
      for (const { sessions } of scene.pool.shards) {
        const session = sessions.get("reader") ?? null;
        if (session !== null) assert.deepEqual(session.context.replays.positionsOf(session), []);
      }
      await scene.assertRest([...scene.received]);
    });
  });
}
