import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import { encodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { DropReason } from "../../../mqtt/session/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import { noVisitor, testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { BreakableStore } from "../../../../test/fixtures/store/breakable-store.ts";
import { LocalJournal, Publication } from "../../../storage/store/mod.ts";
import { DeadLetterQueue } from "./dead-letter-queue.ts";

function lettersOf(broker: MemoryBroker): DeadLetterQueue {
  const openClient = broker.shard.openLocalClient.bind(broker.shard);
  return new DeadLetterQueue({ clientId: "$dead/readings", messagesMax: 10, openClient });
}

/** A message that expires after a minute. */
function message(payload: string): Publication {
  const topic = { name: topicName("a"), bytes: Buffer.from("a") };
  const properties = encodeForwardedProperties({});
  const head = { qos: 1, retain: false, messageExpiryInterval: 60, receivedAt: 0, publisherId: "sensor" } as const;
  return new Publication({ topic, payload: Buffer.from(payload), properties, ...head });
}

describe("dead letters", () => {
  it("are kept until they are removed, even for messages that expire", async () => {
    await using broker = new MemoryBroker();
    const letters = lettersOf(broker);
    letters.add(message("1"), "too long");
    await broker.advance(3600);
    const [letter] = await letters.list(10);
    assert.deepEqual([letter?.payload.toString(), letter?.reason], ["1", "too long"]);
  });

  it("say why, even if the reason repeats what no text of MQTT may have", async () => {
    await using broker = new MemoryBroker();
    const letters = lettersOf(broker);
    letters.add(message("1"), "not a topic name: a\0b");
    assert.equal((await letters.list(10))[0]?.reason, "not a topic name: a\uFFFDb");
  });

  it("are kept while the disk fails: what was acknowledged to a publisher is not lost over it", async () => {
    using folder = testFolder();
    const store = await BreakableStore.open(folder.path);
    const pace = new ManualClock();
    const services = { clock: new ManualClock(), pace, logger: silentLogger };
    const journal = new LocalJournal(store, { storeBytesMax: 1_000_000 }, services);
    await journal.restore(noVisitor);
    await using broker = new MemoryBroker({}, { journal });
    const until = async (condition: () => boolean): Promise<void> => {
      for (; !condition(); pace.advance(100)) await broker.settled();
    };
    store.broken = new Error("IO error: 000005.log: No space left on device");
    const letters = lettersOf(broker);
    await until(() => !journal.acceptsData);
    letters.add(message("1"), "too long");
    assert.equal(letters.messages, 1);
    store.broken = null;
    await until(() => journal.acceptsData);
    const listing = letters.list(10);
    await until(() => journal.pending <= journal.committed);
    assert.equal((await listing).length, 1);
  });

  it("are no more than their limit, and what is dropped over it is counted", async () => {
    await using broker = new MemoryBroker();
    const letters = lettersOf(broker);
    for (let count = 0; count < 12; count++) letters.add(message("1"), "no");
    assert.equal(letters.messages, 10);
    assert.equal(broker.shard.statistics.messagesDropped[DropReason.queueFull], 2);
  });

  it("can be read and removed concurrently", async () => {
    await using broker = new MemoryBroker();
    const letters = lettersOf(broker);
    for (const payload of ["1", "2"]) letters.add(message(payload), "no");
    const removed: string[] = [];
    const remove = letters.remove(1, ({ payload }) => void removed.push(payload.toString()));
    const [one, other] = await Promise.all([letters.list(10), letters.list(10), remove]);
    assert.deepEqual([one.length, other.length, removed], [1, 1, ["1"]]);
  });

  it("release their session when their flow ends, and another flow takes them over", async () => {
    await using broker = new MemoryBroker();
    const letters = lettersOf(broker);
    letters.add(message("1"), "no");
    const listing = letters.list(10);
    await Promise.resolve();
    letters.close();
    assert.equal((await lettersOf(broker).list(10)).length, 1);
    await listing;
  });
});
