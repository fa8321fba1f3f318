import assert from "node:assert/strict";
import { it } from "node:test";
import { silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { DropReason } from "../mod.ts";
import { noVisitor, testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DiskStore, LocalJournal } from "../../../storage/store/mod.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import { entriesIn, keysIn, setValue } from "../../../../test/fixtures/store/stored-entries.ts";

/** First bytes of the keys of entries in queues, and of bodies that several queues share. */
const [queues, bodies] = [6, 7];

/** Publishes 0 to 4 to sessions whose clients are away: two that share a topic, and one that is alone. */
async function fill(folder: string): Promise<void> {
  await using broker = await DurableBroker.start(folder);
  for (const [clientId, filter] of [
    ["one", "shared"],
    ["two", "shared"],
    ["alone", "own"],
  ] as const) {
    const client = await broker.persistent(clientId);
    client.subscribe(filter);
    await broker.words(client, 2);
    client.disconnect();
  }
  const publisher = await broker.persistent("publisher", 0);
  for (const topic of ["shared", "own"]) {
    for (let number = 0; number < 5; number++) publisher.publish(topic, String(number), { qos: 1 });
  }
  await broker.words(publisher, 11);
}

/** Deletes a shared body, and changes a byte of an entry that has its own. */
async function damage(folder: string): Promise<void> {
  const store = await DiskStore.open(folder);
  const { database } = store;
  const keys = await keysIn(database, { gte: Buffer.of(bodies), lt: Buffer.of(bodies + 1) });
  assert.equal(keys.length, 5);
  await setValue(database, keys[2] as Buffer, null);
  const entries = await entriesIn(database, { gte: Buffer.of(queues), lt: Buffer.of(bodies) });
  // Its session was made last.
  const [key, value] = entries.at(-2) ?? assert.fail("no entries");
  value[value.length - 60] = (value.at(-60) as number) ^ 1;
  await setValue(database, key, value);
  await store.close();
}

async function receive(broker: DurableBroker, clientId: string): Promise<string[]> {
  const client = await broker.persistent(clientId);
  const [, ...messages] = await broker.words(client, 5);
  for (const words of messages) client.answer("puback", Number(/#(\d+)/.exec(words)?.[1]));
  await broker.stored();
  return messages.map((words) => words.slice(0, 1));
}

it("a missing or corrupt stored message is counted and logged, and other messages are delivered", async () => {
  using folder = testFolder();
  await fill(folder.path);
  await damage(folder.path);
  {
    const told: unknown[] = [];
    const logger = { ...silentLogger, error: (_: string, fields?: object) => void told.push(fields) };
    await using broker = await DurableBroker.start(folder.path, 1, {}, { logger });
    assert.deepEqual(await receive(broker, "one"), ["0", "1", "3", "4"]);
    assert.deepEqual(await receive(broker, "two"), ["0", "1", "3", "4"]);
    assert.deepEqual(await receive(broker, "alone"), ["0", "1", "2", "4"]);
    assert.equal(broker.shard.statistics.messagesDropped[DropReason.damaged], 3);
    assert.deepEqual(
      told,
      ["one", "two", "alone"].map((clientId) => ({ clientId, count: 1 })),
    );
  }
  // Nothing of it is left.
  const store = await DiskStore.open(folder.path);
  assert.deepEqual(await keysIn(store.database, { gte: Buffer.of(queues), lt: Buffer.of(bodies + 1) }), []);
  await store.close();
});

it("a start says that the content of messages is missing", async () => {
  using folder = testFolder();
  await fill(folder.path);
  await damage(folder.path);
  const told: unknown[] = [];
  const logger = { ...silentLogger, error: (message: string, fields?: object) => void told.push([message, fields]) };
  const services = { clock: systemClock, logger };
  const journal = new LocalJournal(await DiskStore.open(folder.path), { storeBytesMax: 1e12 }, services);
  await journal.restore(noVisitor);
  await journal.close();
  assert.deepEqual(told, [["store is missing message bodies; messages lost", { messages: 1 }]]);
});
