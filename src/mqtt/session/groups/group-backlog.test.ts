import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { filter, jobs, kept, kinds, Pool } from "../../../../test/fixtures/shard/worker-pool.ts";

for (const kind of kinds) {
  const name = `${kind.shards} shards, ${kind.isDurable ? "durable" : "in memory"}`;

  describe(`the members of a shared group (${name})`, () => {
    for (const mode of ["Random", "sticky"] as const) {
      it(`get the jobs of a member that unsubscribes, disconnects and expires (${mode})`, async () => {
        const settings = { shared_subscription_mode: mode, max_in_mem_pending_messages: kind.isDurable ? 20 : 100 };
        await using pool = await Pool.start(kind, settings);
        const leaver = await pool.join("leaver", 1, { sessionExpiryInterval: 1, receiveMaximum: 12 });
        await pool.publish(jobs(100));
        const worker = await pool.join("worker", 0);
        leaver.unsubscribe(filter);
        await pool.leave(leaver);
        await pool.broker.advance(2);
        assert.deepEqual([(await pool.work(worker, 100)).toSorted(), pool.dropped], [jobs(100).toSorted(), {}]);
      });

      it(`get the jobs of an offline member when they join, before newer jobs (${mode})`, async () => {
        await using pool = await Pool.start(kind, { shared_subscription_mode: mode });
        const away = await pool.join("away", 1, { ...kept, receiveMaximum: 12 });
        await pool.publish(jobs(100).slice(0, 20));
        await pool.leave(away);
        await pool.publish(jobs(100).slice(20, 90));
        const worker = await pool.join("worker", 0, { receiveMaximum: 20 });
        await pool.publish(jobs(100).slice(90));
        assert.deepEqual(await pool.work(worker, 100), jobs(100));
        assert.deepEqual(await pool.work(await pool.join("away", 1, kept), 0), []);
      });
    }

    it("leave only a window of jobs to a member that hangs with a large Receive Maximum", async () => {
      await using pool = await Pool.start(kind);
      const hung = await pool.join("hung", 1, { ...kept, receiveMaximum: 0xffff });
      const worker = await pool.join("worker", 0, { receiveMaximum: 50 });
      await pool.publish(jobs(400));
      const done = await pool.work(worker, 272);
      assert.equal(done.length, 272);
      await pool.leave(hung);
      assert.deepEqual([...done, ...(await pool.work(worker, 128))].toSorted(), jobs(400).toSorted());
    });

    const large = jobs(30, "x".repeat(200));

    for (const qos of [0, 1] as const) {
      it(`get the jobs that are too large for another member (QoS ${qos})`, async () => {
        await using pool = await Pool.start(kind);
        const small = await pool.join("small", 1, { maximumPacketSize: 100 });
        const worker = await pool.join("worker", 0, { receiveMaximum: 10 });
        for (const text of large) small.publish("t", text, { qos });
        assert.deepEqual([(await pool.work(worker, 30)).toSorted(), pool.dropped], [large.toSorted(), {}]);
      });
    }

    it("get the jobs that are too large for a member's new connection", async () => {
      await using pool = await Pool.start(kind, { shared_subscription_mode: "sticky" });
      await pool.join("changing", 1, { ...kept, receiveMaximum: 5 });
      await pool.publish(large);
      const worker = await pool.join("worker", 0);
      await pool.join("changing", 1, { ...kept, maximumPacketSize: 100 });
      assert.deepEqual([(await pool.work(worker, 30)).toSorted(), pool.dropped], [large.toSorted(), {}]);
    });

    it("get a job that other messages evict from a member's queue", async () => {
      const limits = { max_in_mem_pending_messages: 2, max_in_db_pending_messages: 0 };
      await using pool = await Pool.start(kind, {
        ...limits,
        shared_subscription_mode: "sticky",
        when_queue_full: "drop_oldest",
      });
      const slow = await pool.join("slow", 1, { ...kept, receiveMaximum: 1 });
      slow.subscribe("own");
      await pool.publish(jobs(2));
      const worker = await pool.join("worker", 0);
      for (const text of jobs(2)) slow.publish("own", text, { qos: 1 });
      assert.deepEqual([await pool.work(worker, 1), pool.dropped], [["j1"], {}]);
    });

    it("are not blocked by jobs that only an offline member can receive", async () => {
      await using pool = await Pool.start(kind);
      await pool.leave(await pool.join("away", 0, kept));
      await pool.publish([...large, ...jobs(5)]);
      assert.deepEqual(await pool.work(await pool.join("small", 1, { maximumPacketSize: 100 }), 5), jobs(5));
      assert.deepEqual([await pool.work(await pool.join("away", 0, kept), 30), pool.dropped], [large, {}]);
    });
  });

  describe(`the backlog of a shared group (${name})`, () => {
    it("ends with the last member, and is counted", async () => {
      await using pool = await Pool.start(kind);
      await pool.leave(await pool.join("first", 0, { sessionExpiryInterval: 1 }));
      await pool.leave(await pool.join("last", 1, { sessionExpiryInterval: 3 }));
      await pool.publish(jobs(20));
      await pool.broker.advance(2);
      assert.deepEqual(pool.dropped, {});
      await pool.broker.advance(2);
      assert.deepEqual([await pool.work(await pool.join("new", 0), 0), pool.dropped], [[], { session_ended: 20 }]);
      assert.ok(pool.shards.every(({ statistics }) => statistics.queuedBytes === 0));
    });

    it("holds as many messages as its members' queues, and drops expired messages", async () => {
      await using pool = await Pool.start(kind, { max_in_mem_pending_messages: 5, max_in_db_pending_messages: 0 });
      for (const shard of [0, 1]) await pool.leave(await pool.join(`away ${shard}`, shard, kept));
      await pool.publish(["brief"], { properties: { messageExpiryInterval: 1 } });
      await pool.publish(jobs(12));
      await pool.broker.advance(2);
      assert.deepEqual(await pool.work(await pool.join("worker", 1), 9), jobs(9));
      assert.deepEqual(pool.dropped, { queue_full: 3, expired: 1 });
    });

    for (const policy of ["drop_oldest", "refuse"] as const) {
      it(`applies when_queue_full: ${policy}`, async () => {
        const limits = { max_in_mem_pending_messages: 5, max_in_db_pending_messages: 0 };
        await using pool = await Pool.start(kind, { ...limits, when_queue_full: policy });
        await pool.leave(await pool.join("away", 1, kept));
        for (const job of jobs(7)) {
          await pool.publish([job]);
          await pool.broker.advance(0.2);
        }
        while (pool.shards.some(({ sessions }) => sessions.isSweeping)) await pool.settled();
        const worker = await pool.join("worker", 0);
        assert.deepEqual(await pool.work(worker, 5), policy === "refuse" ? jobs(5) : jobs(7).slice(2));
        await pool.broker.advance(0.2);
        await pool.publish(["later"]);
        assert.deepEqual([await pool.work(worker, 1), pool.dropped], [["later"], { queue_full: 2 }]);
      });
    }

    it("counts towards its tenant's quota", async () => {
      await using pool = await Pool.start(kind, { tenant_defaults: { max_queued_bytes: 3500 } });
      pool.login = { userName: "acme" };
      await pool.leave(await pool.join("away", 1, kept));
      await pool.publish(jobs(20));
      pool.login = { userName: "other" };
      assert.deepEqual(await pool.work(await pool.join("bystander", 1), 0), []);
      pool.login = { userName: "acme" };
      assert.deepEqual(await pool.work(await pool.join("worker", 0), 10), jobs(10));
      assert.deepEqual(pool.dropped, { queue_bytes_full: 10 });
    });

    if (!kind.isDurable) return;

    it("survives a crash once a persistent member has joined, also with another number of shards", async () => {
      await using before = await Pool.start(kind);
      await before.join("clean", 1, { receiveMaximum: 1 });
      await before.publish(jobs(30), { qos: 2 });
      await before.join("hung", 1, { ...kept, receiveMaximum: 1 });
      await before.settled();
      await using pool = await Pool.start({ ...kind, shards: 3 - kind.shards }, {}, before);
      const worker = await pool.join("worker", 0);
      while (worker.inbox.length < 3) await pool.settled();
      assert.equal(worker.inbox.find((packet) => packet.type === "publish")?.qos, 2);
      assert.deepEqual(await pool.work(worker, 28), jobs(30).slice(2));
      // [MQTT-4.8.2-4]
      assert.deepEqual(await pool.work(await pool.join("hung", 1, kept), 1), ["j1"]);
    });
  });
}

it("a client cannot multiply its queue limit by joining many groups", async () => {
  await using pool = await Pool.start({ shards: 1, isDurable: false }, { max_in_mem_pending_messages: 10 });
  const greedy = await pool.join("greedy", 0, kept);
  greedy.unsubscribe(filter);
  for (const name of jobs(40)) greedy.subscribe(`$share/${name}/t`);
  await pool.leave(greedy);
  await pool.leave(await pool.join("bystander", 0, kept));
  await pool.publish(jobs(10));
  assert.deepEqual(pool.dropped, { queue_full: 400 - 80 });
  assert.deepEqual(await pool.work(await pool.join("bystander", 0, kept), 10), jobs(10));
});
