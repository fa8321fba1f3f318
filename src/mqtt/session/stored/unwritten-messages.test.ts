import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualJournal } from "../../../../test/fixtures/store/manual-journal.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

/** A broker whose journal waits for subscribers until the test advances its clock. */
class Scene extends MemoryBroker {
  readonly journal: ManualJournal;

  constructor(journal = new ManualJournal()) {
    super({}, { journal });
    this.journal = journal;
  }

  /** Connects a client with a persistent session, and waits until its subscription is stored. */
  async client(clientId: string, filter?: string): Promise<MemoryClient> {
    this.journal.sink.isAutomatic = true;
    const client = this.stream();
    client.connect(clientId, { cleanStart: false, properties: { sessionExpiryInterval: 100 } });
    await this.settled();
    if (filter !== undefined) client.subscribe(filter);
    await this.settled();
    this.journal.sink.isAutomatic = false;
    return client;
  }

  /** Returns what the client has received once the broker is idle, without CONNACK and SUBACK. */
  async words(client: MemoryClient): Promise<string[]> {
    await this.settled();
    return client.words().filter((word) => !/^(?:connack|suback)/.test(word));
  }
}

test("a publisher gets its PUBACK when every persistent subscriber has acknowledged, without a write", async () => {
  await using scene = new Scene();
  const subscribers = [await scene.client("one", "a"), await scene.client("two", "a")];
  const publisher = await scene.client("publisher");
  for (const payload of ["first", "second"]) {
    publisher.publish("a", payload, { qos: 1 });
    await scene.settled();
  }
  for (const subscriber of subscribers) {
    assert.deepEqual(await scene.words(publisher), []);
    subscriber.answer("puback", 1);
  }
  assert.deepEqual(await scene.words(publisher), ["puback #1"]);
  assert.equal(scene.journal.sink.writing, null);
});

test("a message that passes to another group member is acknowledged only once it is stored", async () => {
  await using scene = new Scene();
  const one = await scene.client("one", "$share/g/a");
  const two = await scene.client("two", "$share/g/a");
  const publisher = await scene.client("publisher");
  publisher.publish("a", "work", { qos: 1 });
  const [first, second] = (await scene.words(one)).length > 0 ? [one, two] : [two, one];
  first.disconnect();
  assert.deepEqual(await scene.words(second), ["work qos1 #1"]);
  assert.deepEqual(await scene.words(publisher), []);
  scene.journal.sink.finish();
  assert.deepEqual(await scene.words(publisher), ["puback #1"]);
});

test("an unacknowledged message is sent again unchanged, with its properties and binary payload", async () => {
  await using scene = new Scene();
  const subscriber = await scene.client("subscriber", "ü/+");
  const publisher = await scene.client("publisher");
  const payload = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
  const properties = { contentType: "größe", correlationData: Buffer.of(0xff, 0), messageExpiryInterval: 60 };
  publisher.publish("ü/水", payload, { qos: 1, properties: { ...properties, topicAlias: 1 } });
  await scene.settled();
  const sent = subscriber.take().at(-1);
  assert.equal(sent?.type, "publish");
  const again = await scene.client("subscriber");
  assert.deepEqual(again.take().at(-1), { ...sent, dup: true });
});
