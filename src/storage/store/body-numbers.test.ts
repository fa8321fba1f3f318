import assert from "node:assert/strict";
import { it } from "node:test";
import { silentLogger, systemClock } from "../../foundation/base/mod.ts";
import { topicName } from "../../foundation/protocol/mod.ts";
import { noVisitor, testFolder } from "../../../test/fixtures/store/journal-kind.ts";
import { DiskStore } from "./folder/disk-store.ts";
import { PacedChannel, PacedPort } from "../../../test/fixtures/store/paced-ports.ts";
import { SharedJournal } from "./ports/shared-journal.ts";
import type { FromStore, ToStore } from "./ports/store-message.ts";
import { StoreServer } from "./ports/store-server.ts";
import { Publication } from "./publication.ts";
import { StoreWriter } from "./writer/store-writer.ts";

const [slots, slot] = [128, 5];
const sessions = [1, 2];

async function withShard(path: string, run: (journal: SharedJournal) => Promise<void>): Promise<void> {
  const services = { pace: systemClock, logger: silentLogger };
  const server = new StoreServer(new StoreWriter(await DiskStore.open(path), { storeBytesMax: 1e12 }, services), slots);
  server.beginning = 1;
  const ways = [new PacedChannel(), new PacedChannel()] as const;
  for (const way of ways) way.onSent = () => void setImmediate(() => way.step());
  const [storeEnd, port] = PacedPort.pair<FromStore, ToStore>(ways);
  server.attach(slot, storeEnd);
  const journal = new SharedJournal({ port, shardIndex: slot, clock: systemClock });
  try {
    await journal.restore(noVisitor);
    await run(journal);
  } finally {
    await journal.close();
    await server.close();
  }
}

/** Queues a message for both sessions, so that its body has a key. Its payload is its sequence. */
function queue(journal: SharedJournal, sequence: number): Promise<void> {
  const topic = { name: topicName("t"), bytes: Buffer.from("t") };
  const head = { qos: 1, retain: false, messageExpiryInterval: -1, receivedAt: 0, publisherId: "p" } as const;
  const publication = new Publication({
    topic,
    ...head,
    payload: Buffer.from(`${sequence}`),
    properties: Buffer.alloc(0),
  });
  for (const session of sessions) {
    Object.assign(journal.log.entry, { session, sequence });
    journal.log.queued(publication);
  }
  return journal.settled();
}

async function assertQueued(journal: SharedJournal, count: number): Promise<void> {
  const messages = await journal.readQueue({ session: 1, after: 0, messagesMax: 1000, bytesMax: 1e6 });
  assert.deepEqual(
    messages.map(({ publication, body }) => [publication?.payload.toString(), body % slots]),
    Array.from({ length: count }, (_, index) => [`${index + 1}`, slot]),
  );
}

/** Stores a message with the first body number, which a counter that wraps around would overwrite. */
function begin(journal: SharedJournal): Promise<void> {
  for (const session of sessions) journal.log.session(session, `client ${session}`, 1000);
  return queue(journal, 1);
}

it("a store whose body numbers are used up continues with unused numbers after a restart", async () => {
  using folder = testFolder();
  await withShard(folder.path, async (journal) => {
    await begin(journal);
    journal.log.lastBody = 2 ** 48 - 2 * slots + slot;
    await queue(journal, 2);
  });
  await withShard(folder.path, async (journal) => {
    for (let sequence = 3; sequence <= 6; sequence++) await queue(journal, sequence);
    await assertQueued(journal, 6);
  });
});

it("a running shard goes through all body numbers several times, and skips those of stored messages", async () => {
  using folder = testFolder();
  await withShard(folder.path, async (journal) => {
    const { log } = journal;
    await begin(journal);
    let [count, moves] = [1, 0];
    // Each step stands for the messages of some weeks, which were delivered.
    for (let step = 0; step < 120; step++) {
      log.lastBody += 2 ** 42;
      const expected = log.lastBody;
      if (step % 50 === 0) await queue(journal, ++count);
      log.presence(1, 0, 0, 0);
      // A search needs a commit and a scan, which a scan of this test outlasts.
      for (let round = 0; round < 2; round++) await journal.findFreeBodies();
      if (log.lastBody < expected) moves++;
    }
    assert.ok(moves >= 2, `${moves} moves`);
    await assertQueued(journal, count);
  });
});
