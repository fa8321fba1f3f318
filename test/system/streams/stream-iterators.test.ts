import assert from "node:assert/strict";
import { createBroker, type EmbeddedBroker, type QueueMessage } from "../../../src/mod.ts";
import { shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

async function started(): Promise<EmbeddedBroker> {
  const broker = createBroker({
    listeners: { mqtt: { addr: "127.0.0.1:0" } },
    durability: "local",
    data_dir: temporaryFolder("stream-iterators"),
    shards: shardsUnderTest(),
    streams: { s: { filter: "s/#" } },
    queues: { q: { filter: "q/#", max_attempts: 2 } },
  });
  await broker.start();
  return broker;
}

async function nextOf(jobs: AsyncIterator<QueueMessage>): Promise<QueueMessage> {
  const result = await jobs.next();
  return result.done === true ? assert.fail("the iteration has ended") : result.value;
}

scenario("readStream continues from history into live messages without a gap or a duplicate", async () => {
  await using broker = await started();
  const publish = (from: number, length: number): Promise<unknown> =>
    Promise.all(
      Array.from({ length }, (_, n) => broker.publish({ topic: `s/${n % 2}`, payload: `${from + n}`, qos: 1 })),
    );
  await publish(0, 1400);
  const live = publish(1400, 600);
  let expected = 3;
  for await (const { offset, payload } of broker.readStream("s", { from: 2, filter: "s/1" })) {
    assert.deepEqual([offset, payload.toString()], [expected, String(expected)]);
    if ((expected += 2) > 2000) break;
  }
  await live;
  const readers = await broker.call("streamReaders", { name: "s" });
  assert.deepEqual([expected, readers.ok && readers.total], [2001, 0]);
});

scenario("a waiting iteration ends when its signal is aborted or the broker stops", async () => {
  await using broker = await started();
  const controller = new AbortController();
  const aborted = broker.readStream("s", { signal: controller.signal }).next();
  const stopped = [broker.readStream("s").next(), broker.consumeQueue("q").next()];
  for (let count = 0; count < 3;) {
    const { destinations } = await broker.stats();
    count = (destinations?.streams[0]?.readers ?? 0) + (destinations?.queues[0]?.workers ?? 0);
  }
  controller.abort();
  assert.equal((await aborted).done, true);
  await broker.stop();
  for (const result of await Promise.all(stopped)) assert.equal(result.done, true);
});

scenario("an iteration throws for invalid options, and for a stream that is missing or deleted", async () => {
  await using broker = await started();
  await assert.rejects(broker.readStream("s", { from: "soon" }).next(), TypeError);
  await assert.rejects(broker.readStream("new").next(), { code: "usage" });
  assert.ok((await broker.call("defineStream", { name: "new", settings: { filter: "new" } })).ok);
  await broker.publish({ topic: "new", qos: 1 });
  const messages = broker.readStream("new", { from: "earliest" });
  await messages.next();
  const ended = assert.rejects(messages.next(), { code: "usage" });
  await broker.call("deleteStream", { name: "new", confirm: true });
  await ended;
});

scenario("consumeQueue redelivers after nack, and leaving the loop returns the held messages", async () => {
  await using broker = await started();
  await broker.publish({ topic: "q/a", qos: 1 });
  const first = broker.consumeQueue("q", { inflightMax: 5 });
  await (await nextOf(first)).nack();
  const again = await nextOf(first);
  assert.deepEqual([again.topic, again.attempt, await again.ack()], ["q/a", 2, true]);
  for (const topic of ["q/seen", "q/unseen"]) await broker.publish({ topic, qos: 1 });
  await nextOf(first);
  await first.return?.();
  const attempts: Record<string, number> = {};
  for await (const { topic, attempt, ack } of broker.consumeQueue("q")) {
    attempts[topic] = attempt;
    await ack();
    if (Object.keys(attempts).length === 2) break;
  }
  assert.deepEqual(attempts, { "q/seen": 2, "q/unseen": 1 });
  const result = await broker.call("queue", { name: "q" });
  assert.deepEqual(result.ok && [result.queue.acknowledged, result.queue.waiting, result.queue.workers], [3, 0, 0]);
});

scenario("an abort releases a reader or worker, although the application does not ask for more", async () => {
  await using broker = await started();
  for (const topic of ["s/a", "q/a"]) await broker.publish({ topic, qos: 1 });
  const controller = new AbortController();
  const { signal } = controller;
  await broker.readStream("s", { from: "earliest", signal }).next();
  const job = await nextOf(broker.consumeQueue("q", { signal }));
  controller.abort();
  assert.equal(await job.ack(), true);
  const { streams = [], queues = [] } = (await broker.stats()).destinations ?? {};
  assert.deepEqual([streams[0]?.readers, queues[0]?.workers], [0, 0]);
});

scenario("return ends an iteration that is waiting for a message", async () => {
  await using broker = await started();
  const messages = broker.readStream("s");
  const waiting = messages.next();
  await eventually(async () => assert.equal((await broker.stats()).destinations?.streams[0]?.readers, 1));
  await messages.return?.();
  assert.deepEqual([(await waiting).done, (await broker.stats()).destinations?.streams[0]?.readers], [true, 0]);
});

scenario("a loop that is busy leaves the next jobs to other workers", async () => {
  await using broker = await started();
  await broker.publish({ topic: "q/a", qos: 1 });
  await nextOf(broker.consumeQueue("q", { inflightMax: 5 }));
  await broker.publish({ topic: "q/b", qos: 1 });
  const { topic, attempt } = await nextOf(broker.consumeQueue("q"));
  assert.deepEqual([topic, attempt], ["q/b", 1]);
});
