import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { describe, it } from "node:test";
import type { PublishPacket } from "../../../foundation/protocol/mod.ts";
import { noVisitor, openLocal, testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

/** A broker on a folder, then another one on it, so many seconds after the first began. */
async function twice(
  secondsLater: number,
  before: (broker: DurableBroker) => Promise<void>,
  afterwards: (broker: DurableBroker) => Promise<void>,
): Promise<void> {
  using folder = testFolder();
  {
    await using broker = await DurableBroker.start(folder.path);
    await before(broker);
    await broker.stored();
  }
  await using broker = await DurableBroker.start(folder.path, secondsLater);
  await afterwards(broker);
}

/** Connects, subscribes and goes. */
async function away(broker: DurableBroker, clientId: string, filter: string, seconds = 1000): Promise<void> {
  const client = await broker.persistent(clientId, seconds);
  client.subscribe(filter);
  await broker.words(client, 2);
  client.disconnect();
  await broker.stored();
}

async function publisher(broker: DurableBroker): Promise<MemoryClient> {
  const client = broker.stream();
  client.connect("publisher");
  await broker.words(client, 1);
  return client;
}

describe("time advances while the broker is down", () => {
  it("a session whose interval is over is gone, another is there", async () => {
    await twice(
      100,
      async (broker) => {
        await away(broker, "short", "a", 50);
        await away(broker, "long", "a", 500);
      },
      async (broker) => {
        await broker.advance(1);
        assert.deepEqual((await broker.persistent("short")).words(), ["connack"]);
        assert.deepEqual((await broker.persistent("long")).words(), ["connack present"]);
      },
    );
  });

  it("an expired session is gone even for a client that connects immediately", async () => {
    await twice(
      100,
      (broker) => away(broker, "short", "a", 50),
      async (broker) => assert.deepEqual((await broker.persistent("short")).words(), ["connack"]),
    );
  });

  it("a will whose delay has passed is published even if its client reconnects immediately", async () => {
    const properties = { willDelayInterval: 50 };
    const will = { topic: "w", payload: Buffer.from("gone"), qos: 1, retain: false, properties } as const;
    await twice(
      100,
      async (broker) => {
        await away(broker, "heir", "w");
        const dying = await broker.persistent("dying", 1000, { will });
        dying.peer.end();
        await broker.stored();
      },
      async (broker) => {
        await broker.persistent("dying");
        const heir = await broker.persistent("heir");
        await broker.stored();
        assert.deepEqual(heir.words(), ["connack present", "gone qos1 #1"]);
      },
    );
  });

  it("a will goes when what is left of its delay is over, once", async () => {
    await twice(
      100,
      async (broker) => {
        const will = { topic: "w", payload: Buffer.from("gone"), qos: 1, retain: false } as const;
        const dying = await broker.persistent("dying", 1000, {
          will: { ...will, properties: { willDelayInterval: 120 } },
        });
        await away(broker, "heir", "w");
        dying.peer.end();
        await broker.stored();
      },
      async (broker) => {
        const heir = await broker.persistent("heir");
        assert.deepEqual(heir.words(), ["connack present"]);
        await broker.advance(15);
        assert.deepEqual(heir.words(), []);
        await broker.advance(10);
        assert.deepEqual(await broker.words(heir, 1), ["gone qos1 #1"]);
      },
    );
  });

  it("a will that was published is not published again", async () => {
    await twice(
      100,
      async (broker) => {
        const properties = { willDelayInterval: 5 };
        const will = { topic: "w", payload: Buffer.from("gone"), qos: 1, retain: false, properties } as const;
        await away(broker, "heir", "w");
        const dying = await broker.persistent("dying", 1000, { will });
        dying.peer.end();
        await broker.settled();
        await broker.advance(6);
      },
      async (broker) => {
        await broker.advance(20);
        const heir = await broker.persistent("heir");
        assert.deepEqual(await broker.words(heir, 2), ["connack present", "gone qos1 #1"]);
        await broker.stored();
        assert.deepEqual(heir.words(), []);
      },
    );
  });

  it("a queued message carries its remaining expiry interval, and is not delivered once expired", async () => {
    await twice(
      100,
      async (broker) => {
        await away(broker, "c", "a");
        const client = await publisher(broker);
        client.publish("a", "dead", { qos: 1, properties: { messageExpiryInterval: 60 } });
        client.publish("a", "alive", { qos: 1, properties: { messageExpiryInterval: 300 } });
        await broker.words(client, 2);
      },
      async (broker) => {
        const client = await broker.persistent("c");
        while (client.inbox.length < 2) await broker.settled();
        const [, message] = client.take() as [unknown, PublishPacket];
        assert.equal(Buffer.from(message.payload).toString(), "alive");
        assert.equal(message.properties.messageExpiryInterval, 200);
      },
    );
  });

  it("a retained message whose interval is over is gone, on the disk too", async () => {
    using folder = testFolder();
    for (const secondsLater of [0, 100]) {
      await using broker = await DurableBroker.start(folder.path, secondsLater);
      assert.equal(broker.shard.retained.count, 0);
      if (secondsLater > 0) continue;
      const client = await publisher(broker);
      client.publish("r", "m", { qos: 1, retain: true, properties: { messageExpiryInterval: 60 } });
      await broker.words(client, 1);
    }
    const left: string[] = [];
    const retained = ({ topic }: Publication): void => void left.push(topic.name);
    await (await openLocal(folder.path, { ...noVisitor, retained })).close();
    assert.deepEqual(left, []);
  });
});

describe("the will of a client whose session is not stored", () => {
  /** What a broker leaves that loses power together with two clients; a third one has gone before. */
  async function withoutPower(folder: string): Promise<string> {
    await using broker = await DurableBroker.start(folder);
    await away(broker, "heir", "state/#");
    const connect = async (clientId: string): Promise<MemoryClient> => {
      const client = broker.stream();
      const will = {
        topic: `state/${clientId}`,
        payload: Buffer.from("lost"),
        qos: 1,
        retain: true,
        properties: {},
      } as const;
      client.connect(clientId, { keepAlive: 20, will });
      await broker.words(client, 1);
      return client;
    };
    await connect("one");
    await connect("two");
    (await connect("three")).disconnect();
    await broker.stored();
    const left = `${folder}-left`;
    cpSync(folder, left, { recursive: true });
    return left;
  }

  it("is published if a shutdown has left it due, even if the client is back before the first tick", async () => {
    using folder = testFolder();
    const left = await withoutPower(folder.path);
    {
      await using broker = await DurableBroker.start(left, 100);
      const heir = await broker.persistent("heir");
      const { awaited } = broker.shard.sessions;
      const publication = awaited.get("one")?.will?.publication;
      assert.ok(publication !== undefined);
      awaited.add({ shardIndex: 0, number: 99, due: 0, publication });
      broker.stream().connect("one");
      assert.deepEqual(await broker.words(heir, 2), ["connack present", "lost qos1 #1"]);
    }
    rmSync(left, { recursive: true });
  });

  /** A store with wills of the client "one". Each has a payload and the milliseconds that the client has to return. */
  async function withWills(folder: string, wills: Readonly<Record<string, number>>): Promise<void> {
    await using broker = await DurableBroker.start(folder);
    await away(broker, "heir", "state/#");
    for (const [payload, grace] of Object.entries(wills)) {
      const client = broker.stream();
      const will = {
        topic: "state/one",
        payload: Buffer.from(payload),
        qos: 1,
        retain: false,
        properties: {},
      } as const;
      client.connect("one", { will });
      await broker.words(client, 1);
      const { publication } = broker.shard.sessions.get("one")?.will ?? assert.fail("no will");
      broker.shard.journal.log?.lastWill(publication, grace);
      client.disconnect();
    }
    await broker.stored();
  }

  for (const wills of [
    { due: 0, waiting: 30_000 },
    { waiting: 30_000, due: 0 },
  ]) {
    const order = Object.keys(wills).join(", ");

    it(`is published beside a due will of another connection (${order})`, async () => {
      using folder = testFolder();
      await withWills(folder.path, wills);
      await using broker = await DurableBroker.start(folder.path, 100);
      const heir = await broker.persistent("heir");
      await broker.advance(1);
      await broker.advance(30);
      await broker.stored();
      assert.deepEqual(heir.words(), ["connack present", "due qos1 #1", "waiting qos1 #2"]);
    });

    it(`is cancelled by its client's return, unlike a due will of another connection (${order})`, async () => {
      using folder = testFolder();
      await withWills(folder.path, wills);
      await using broker = await DurableBroker.start(folder.path, 100);
      const heir = await broker.persistent("heir");
      const back = broker.stream();
      back.connect("one", { keepAlive: 0 });
      await broker.words(back, 1);
      await broker.advance(31);
      await broker.stored();
      assert.deepEqual(heir.words(), ["connack present", "due qos1 #1"]);
    });
  }

  it("is published after a restart, unless the client is back within its Keep Alive", async () => {
    using folder = testFolder();
    const left = await withoutPower(folder.path);
    {
      await using broker = await DurableBroker.start(left, 100);
      const heir = await broker.persistent("heir");
      const back = broker.stream();
      back.connect("one");
      await broker.words(back, 1);
      await broker.advance(29);
      assert.deepEqual(heir.words(), ["connack present"]);
      await broker.advance(2);
      assert.deepEqual(await broker.words(heir, 1), ["lost qos1 #1"]);
      await broker.advance(100);
      assert.deepEqual(heir.words(), []);
      await broker.stored();
    }
    {
      await using broker = await DurableBroker.start(left, 300);
      assert.equal(broker.shard.sessions.awaited.size, 0);
    }
    rmSync(left, { recursive: true });
  });
});

describe("after a crash", () => {
  /** What a process leaves whose client is connected when it is killed. */
  async function crashed(folder: string): Promise<void> {
    const journal = await openLocal(folder);
    const { log } = journal;
    log.session(1, "c", 100);
    log.presence(1, 0, 0, 50);
    log.subscribed(1, "a", 1, 0);
    await journal.close();
  }

  it("the time of a session whose client was connected begins once, however often the broker starts", async () => {
    using folder = testFolder();
    await crashed(folder.path);
    for (const secondsLater of [0, 60]) {
      await using broker = await DurableBroker.start(folder.path, secondsLater);
      assert.equal(broker.shard.sessions.size, 1);
    }
    await using broker = await DurableBroker.start(folder.path, 120);
    assert.deepEqual((await broker.persistent("c")).words(), ["connack"]);
  });

  it("a message that arrived since and has expired is not delivered", async () => {
    using folder = testFolder();
    await crashed(folder.path);
    await using broker = await DurableBroker.start(folder.path);
    const client = await publisher(broker);
    const properties = { messageExpiryInterval: 5 };
    for (let index = 0; index < 20; index++) client.publish("a", "dead", { qos: 1, properties });
    await broker.words(client, 20);
    await broker.advance(6);
    client.publish("a", "alive", { qos: 1 });
    await broker.words(client, 1);
    const back = await broker.persistent("c");
    assert.deepEqual(await broker.words(back, 2), ["connack present", "alive qos1 #21"]);
  });
});

describe("a restart in the middle of QoS 2", () => {
  it("a PUBLISH that comes again is not a second message", async () => {
    await twice(
      1,
      async (broker) => {
        await away(broker, "c", "a");
        const client = await broker.persistent("publisher");
        client.publish("a", "once", { qos: 2, packetId: 9 });
        assert.deepEqual(await broker.words(client, 2), ["connack", "pubrec #9"]);
      },
      async (broker) => {
        const client = await broker.persistent("publisher");
        client.publish("a", "once", { qos: 2, packetId: 9, dup: true });
        assert.deepEqual(await broker.words(client, 2), ["connack present", "pubrec #9"]);
        client.answer("pubrel", 9);
        assert.deepEqual(await broker.words(client, 1), ["pubcomp #9"]);
        const receiver = await broker.persistent("c");
        assert.deepEqual(await broker.words(receiver, 2), ["connack present", "once qos2 #1"]);
        await broker.stored();
        assert.deepEqual(receiver.words(), []);
      },
    );
  });

  it("a message that the client has is released, and not sent again", async () => {
    await twice(
      1,
      async (broker) => {
        const receiver = await broker.persistent("c");
        receiver.subscribe("a");
        const client = await publisher(broker);
        client.publish("a", "m", { qos: 2 });
        await broker.words(receiver, 3);
        receiver.answer("pubrec", 1);
        assert.deepEqual(await broker.words(receiver, 1), ["pubrel #1"]);
      },
      async (broker) => {
        const receiver = await broker.persistent("c");
        assert.deepEqual(await broker.words(receiver, 2), ["connack present", "pubrel #1"]);
        receiver.answer("pubcomp", 1);
        await broker.stored();
        assert.equal(broker.shard.sessions.get("c")?.load, 0);
      },
    );
  });
});

describe("levels by topic", () => {
  it("what a rule keeps in memory is not on the disk, and its acknowledgement waits for nothing", async () => {
    using folder = testFolder();
    const durability = [{ filter: "fast/#", level: "memory" as const }];
    {
      await using broker = await DurableBroker.start(folder.path, 0, { durability });
      await away(broker, "c", "#");
      const client = await publisher(broker);
      const { commits } = broker.journal.statistics;
      client.publish("fast/a", "lost", { qos: 1, retain: true });
      assert.deepEqual(await broker.words(client, 1), ["puback #1"]);
      assert.equal(broker.journal.statistics.commits, commits);
      client.publish("sure/a", "kept", { qos: 1, retain: true });
      await broker.words(client, 1);
    }
    await using broker = await DurableBroker.start(folder.path, 0, { durability });
    const receiver = await broker.persistent("c");
    assert.deepEqual(await broker.words(receiver, 2), ["connack present", "kept qos1 #2"]);
    assert.equal(broker.shard.retained.count, 1);
  });
});

describe("a change of levels", () => {
  it("to memory forgets the retained messages of its topics, on the disk too", async () => {
    using folder = testFolder();
    {
      await using broker = await DurableBroker.start(folder.path);
      const client = await publisher(broker);
      client.publish("fast/a", "m", { qos: 1, retain: true });
      await broker.words(client, 1);
    }
    const durability = [{ filter: "fast/#", level: "memory" as const }];
    for (const settings of [{ durability }, {}]) {
      await using broker = await DurableBroker.start(folder.path, 0, settings);
      assert.equal(broker.shard.retained.count, 0);
    }
  });
});

describe("what waits for nothing", () => {
  it("a QoS 1 message without persistent subscribers is acknowledged immediately, without a write", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path);
    const client = await publisher(broker);
    client.subscribe("a");
    client.publish("a", "m", { qos: 1, packetId: 7 });
    assert.deepEqual(await broker.words(client, 3), ["suback 2", "m qos1 #1", "puback #7"]);
    assert.equal(broker.journal.statistics.commits, 0);
  });
});

describe("shared groups", () => {
  it("stored messages of a member that ends go to a remaining member", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path);
    await away(broker, "first", "$share/g/a", 10);
    const client = await publisher(broker);
    for (let index = 0; index < 60; index++) client.publish("a", `m${index}`, { qos: 1 });
    await broker.words(client, 60);
    const second = await broker.persistent("second");
    second.subscribe("$share/g/a");
    await broker.stored();
    await broker.advance(20);
    const received = (await broker.words(second, 62)).filter((word) => word.startsWith("m"));
    const expected = Array.from({ length: 60 }, (_, index) => `m${index}`);
    assert.deepEqual(received.map((word) => word.split(" ")[0]).toSorted(), expected.toSorted());
    await broker.stored();
    assert.equal(broker.shard.statistics.messagesDropped[5], 0);
  });
});

describe("a repeated SUBSCRIBE", () => {
  it("writes nothing to the store if the subscription is unchanged", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path);
    await away(broker, "device", "a");
    const client = await broker.persistent("device");
    await broker.stored();
    const { committedBytes } = broker.journal.statistics;
    client.subscribe("a");
    await broker.words(client, 2);
    await broker.stored();
    assert.equal(broker.journal.statistics.committedBytes, committedBytes);
  });

  it("is not acknowledged before the first SUBSCRIBE of an earlier connection is committed", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path);
    const first = await broker.persistent("device");
    await broker.stored();
    const { commits } = broker.journal.statistics;
    first.subscribe("a");
    const second = await broker.persistent("device");
    second.subscribe("a");
    await broker.words(second, 2);
    assert.ok(broker.journal.statistics.commits > commits);
  });

  it("stores a changed QoS", async () => {
    await twice(
      0,
      async (broker) => {
        const client = await broker.persistent("device");
        client.subscribe("a", { qos: 0 });
        client.subscribe("a", { qos: 1 });
        await broker.words(client, 3);
      },
      (broker) => {
        const subscriptions = [...(broker.shard.sessions.get("device")?.subscriptions ?? [])];
        assert.deepEqual(
          subscriptions.map(({ qos }) => qos),
          [1],
        );
        return Promise.resolve();
      },
    );
  });
});
