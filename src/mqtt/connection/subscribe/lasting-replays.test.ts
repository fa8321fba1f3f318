import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Qos } from "../../../foundation/protocol/mod.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { jobs, kept, type Kind, kinds, Pool } from "../../../../test/fixtures/shard/worker-pool.ts";

const states = jobs(300, "s/");
const slow = { properties: { ...kept, receiveMaximum: 2 } };

/** Retains the states, and returns a reader that has its SUBACK and acknowledges nothing. */
async function subscribed(pool: Pool, qos: Qos): Promise<MemoryClient> {
  const hub = await pool.connect("hub", 0);
  for (const topic of states) hub.publish(topic, topic, { qos, retain: true });
  while (hub.inbox.length <= states.length) await pool.settled();
  const reader = await pool.connect("reader", 0, slow);
  await subscribe(pool, reader, qos);
  return reader;
}

async function subscribe(pool: Pool, reader: MemoryClient, qos: Qos): Promise<void> {
  reader.take();
  reader.subscribe("s/#", { qos });
  while (reader.inbox.length === 0) await pool.settled();
  assert.equal(reader.inbox[0]?.type, "suback");
}

async function rest(pool: Pool, shard = 0): Promise<string[]> {
  return pool.work(await pool.connect("reader", shard, { properties: kept }), states.length);
}

const nameOf = ({ shards, isDurable }: Kind): string => `${shards} shards, ${isDurable ? "stored" : "in memory"}`;

for (const kind of kinds.filter(({ isDurable }) => isDurable)) {
  describe(`a retained replay through a crash (${nameOf(kind)})`, () => {
    it("delivers every QoS 1 message", async () => {
      await using pool = await Pool.start(kind);
      await subscribed(pool, 1);
      await using restarted = await Pool.start(kind, {}, pool);
      assert.deepEqual(new Set(await rest(restarted, 1)), new Set(states));
    });

    it("delivers every QoS 2 message once", async () => {
      await using pool = await Pool.start(kind);
      await subscribed(pool, 2);
      await using restarted = await Pool.start(kind, {}, pool);
      assert.deepEqual((await rest(restarted)).toSorted(), states.toSorted());
    });

    it("continues for a subscription that was only repeated", async () => {
      await using pool = await Pool.start(kind);
      const reader = await subscribed(pool, 1);
      await pool.work(reader, states.length);
      await subscribe(pool, reader, 1);
      await pool.publish(["a commit"], { retain: true });
      await using restarted = await Pool.start(kind, {}, pool);
      assert.deepEqual(new Set(await rest(restarted)), new Set(states));
    });

    it("does not start again once it has ended", async () => {
      await using pool = await Pool.start(kind);
      await pool.work(await subscribed(pool, 1), states.length);
      await pool.publish(["a commit"], { retain: true });
      await using restarted = await Pool.start(kind, {}, pool);
      assert.deepEqual(await restarted.work(await restarted.connect("reader", 0, { properties: kept }), 0), []);
    });
  });
}

for (const kind of kinds) {
  describe(`a retained replay that is larger than the queue (${nameOf(kind)})`, () => {
    const small = { max_in_mem_pending_messages: 20, max_in_db_pending_messages: 20 };

    it("continues when its client returns, without a repetition", async () => {
      await using pool = await Pool.start(kind, small);
      await pool.leave(await subscribed(pool, 1));
      assert.deepEqual((await rest(pool)).toSorted(), states.toSorted());
    });

    it("is complete after a move to another shard", async () => {
      await using pool = await Pool.start(kind, small);
      await pool.leave(await subscribed(pool, 1));
      assert.deepEqual(new Set(await rest(pool, 1)), new Set(states));
    });

    it("is complete after a move if its limit is in bytes", async () => {
      await using pool = await Pool.start(kind, { max_queued_bytes_per_session: 20_000 });
      await pool.leave(await subscribed(pool, 1));
      assert.deepEqual([new Set(await rest(pool, 1)), pool.dropped], [new Set(states), {}]);
    });

    it("is complete at QoS 2 after a move or a crash, without a repetition", async () => {
      await using pool = await Pool.start(kind, small);
      const reader = await subscribed(pool, 2);
      if (!kind.isDurable) await pool.leave(reader);
      await using restarted = kind.isDurable ? await Pool.start(kind, small, pool) : null;
      assert.deepEqual((await rest(restarted ?? pool, 1)).toSorted(), states.toSorted());
    });

    it("leaves room for live messages", async () => {
      await using pool = await Pool.start(kind, small);
      await pool.leave(await subscribed(pool, 1));
      await pool.publish(["s/alarm"]);
      assert.ok((await rest(pool)).includes("s/alarm"));
    });

    it("leaves room for live messages through a move", async () => {
      await using pool = await Pool.start(kind, small);
      await pool.leave(await subscribed(pool, 1));
      await pool.leave(await pool.connect("reader", 1, slow));
      await pool.publish(jobs(5, "s/alarm"));
      assert.deepEqual(pool.dropped, {});
    });
  });
}
