import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Authenticator, Verdict } from "../../../security/authentication/mod.ts";
import { type LogFields, silentLogger } from "../../../foundation/base/mod.ts";
import { type Hooks, refuse } from "../../hooks/mod.ts";
import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import { waitingConnectsMax } from "./temporary-refusals.ts";

type Change = Parameters<MemoryClient["connect"]>[1];

const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 1000 } } as const;
const accepted: Verdict = { kind: "accepted", userName: null };
const down: Verdict = { kind: "refused", reasonCode: ReasonCode.serverUnavailable, reason: "the service is down" };

async function connect(broker: MemoryBroker, clientId: string, change: Change = {}): Promise<MemoryClient> {
  const client = broker.stream();
  client.connect(clientId, change);
  await broker.settled();
  return client;
}

async function passSeconds(broker: MemoryBroker, seconds: number): Promise<void> {
  for (let passed = 0; passed < seconds; passed++) await broker.advance(1);
}

class SwitchedAuthenticator implements Authenticator {
  verdict = down;
  calls = 0;

  authenticate(): Verdict {
    this.calls++;
    return this.verdict;
  }

  close(): void {}
}

/** A broker whose authenticator is down, with the reasons that it logs. */
function outage(settings = {}): { broker: MemoryBroker; authenticator: SwitchedAuthenticator; reasons: unknown[] } {
  const reasons: unknown[] = [];
  const info = (message: string, fields: LogFields = {}): void => {
    if (message === "client refused") reasons.push(fields["reason"]);
  };
  const authenticator = new SwitchedAuthenticator();
  const broker = new MemoryBroker(settings, { authenticator, logger: { ...silentLogger, info } });
  return { broker, authenticator, reasons };
}

describe("a CONNECT in a temporary condition", () => {
  for (const version of [3, 4, 5] as const) {
    it(`waits, and is then logged and closed without a CONNACK (protocol level ${version})`, async () => {
      const { broker, reasons } = outage();
      await using _broker = broker;
      const client = await connect(broker, "c", { version });
      await passSeconds(broker, 2);
      assert.equal(client.closed, false);
      await passSeconds(broker, 1);
      assert.deepEqual([client.words(), client.closed, reasons], [[], true, ["the service is down"]]);
    });
  }

  it("is accepted if the condition ends during the wait", async () => {
    const { broker, authenticator, reasons } = outage();
    await using _broker = broker;
    const client = await connect(broker, "c");
    authenticator.verdict = accepted;
    await passSeconds(broker, 1);
    client.subscribe("t");
    await broker.settled();
    assert.deepEqual([client.words(), reasons], [["connack", "suback 2"], []]);
  });

  it("is logged, but not retried, if its client has given up", async () => {
    const { broker, authenticator, reasons } = outage();
    await using _broker = broker;
    const first = await connect(broker, "c");
    await passSeconds(broker, 1);
    first.peer.end();
    authenticator.verdict = accepted;
    const second = await connect(broker, "c");
    await passSeconds(broker, 3);
    assert.deepEqual([second.words(), second.closed, reasons], [["connack"], false, ["the service is down"]]);
  });

  for (const [shards, other] of [
    [1, 0],
    [2, 0],
    [2, 1],
  ] as const) {
    for (const [kind, session] of Object.entries({ clean: {}, persistent })) {
      /** The first connection stays open, like one whose peer has vanished. */
      const race = async (order: "waiting first" | "waiting last"): Promise<unknown[]> => {
        let isDown = false;
        const hooks: Hooks = { beforeConnect: () => (isDown ? Promise.reject(new Error("down")) : undefined) };
        await using cluster = new MemoryCluster({ shards, seed: 5, hooks });
        const clients = [];
        for (const waits of order === "waiting first" ? [true, false] : [false, true]) {
          isDown = waits;
          const client = cluster.stream(waits ? 0 : other);
          client.connect("c", session);
          await cluster.settled();
          await cluster.advance(0.3);
          clients.push(client);
        }
        isDown = false;
        for (let second = 0; second < 3; second++) await cluster.advance(1);
        return clients.map(({ closed }) => closed);
      };
      const where = `${kind}, shard ${other + 1} of ${shards}`;

      it(`does not take over a newer connection (${where})`, async () => {
        assert.deepEqual(await race("waiting first"), [true, false]);
      });

      it(`takes over an older connection (${where})`, async () => {
        assert.deepEqual(await race("waiting last"), [true, false]);
      });
    }
  }

  it("is closed immediately while too many others wait", async () => {
    const { broker } = outage();
    await using _broker = broker;
    for (let index = 0; index < waitingConnectsMax; index++) broker.stream().connect(`c${index}`);
    while (broker.shard.context.waitingConnects < waitingConnectsMax) await broker.settled();
    const extra = await connect(broker, "extra");
    assert.deepEqual([extra.words(), extra.closed], [[], true]);
    await passSeconds(broker, 3);
    assert.equal((await connect(broker, "later")).closed, false);
  });

  it("gets its reason code immediately with temporary_refusals: reason_code", async () => {
    await using broker = outage({ temporary_refusals: "reason_code" }).broker;
    assert.deepEqual((await connect(broker, "c")).words(), ["refused 136"]);
  });

  it("is authenticated only once, and not banned for flapping, while it waits at a limit", async () => {
    const { broker, authenticator } = outage({ max_sessions: 1, max_connects_per_client: 2 });
    await using _broker = broker;
    authenticator.verdict = accepted;
    const other = await connect(broker, "other");
    const client = await connect(broker, "c");
    await passSeconds(broker, 2);
    other.disconnect();
    await broker.settled();
    await passSeconds(broker, 1);
    assert.deepEqual([client.words(), authenticator.calls], [["connack"], 2]);
  });

  for (const [ban_seconds, words] of [
    [60, []],
    [600, ["refused 138"]],
  ] as const) {
    it(`gets ${words.length} CONNACK during an automatic ban of ${ban_seconds} seconds`, async () => {
      await using broker = new MemoryBroker({ max_connects_per_client: 2, ban_seconds });
      await connect(broker, "c");
      const client = await connect(broker, "c");
      await passSeconds(broker, 3);
      assert.deepEqual([client.words(), client.closed], [words, true]);
    });
  }

  for (const point of ["beforeConnect", "authenticate"] as const) {
    it(`gets the refusal of a ${point} hook`, async () => {
      await using broker = new MemoryBroker({}, { hooks: { [point]: () => refuse(ReasonCode.serverBusy) } });
      assert.deepEqual((await connect(broker, "c")).words(), ["refused 137"]);
    });

    it(`gets no CONNACK while a ${point} hook fails`, async () => {
      await using broker = new MemoryBroker({}, { hooks: { [point]: () => Promise.reject(new Error("down")) } });
      const client = await connect(broker, "c");
      await passSeconds(broker, 3);
      assert.deepEqual([client.words(), client.closed], [[], true]);
    });
  }
});

describe("a 3.1.1 PUBLISH that cannot be accepted for now", () => {
  const oneMessage = { max_in_mem_pending_messages: 1, when_queue_full: "refuse" } as const;

  /** Returns a client whose second message to the full queue of the client `away` has been refused. */
  async function refusedClient(broker: MemoryBroker, qos: 1 | 2): Promise<MemoryClient> {
    const away = await connect(broker, "away", persistent);
    away.subscribe("full");
    away.disconnect();
    const client = await connect(broker, "c", { version: 4 });
    client.publish("full", "first", { qos: 1 });
    client.publish("full", "refused", { qos });
    await broker.settled();
    await passSeconds(broker, 5);
    assert.deepEqual([client.words(), client.closed], [["connack", "puback #1"], false]);
    return client;
  }

  for (const qos of [1, 2] as const) {
    it(`leaves its client's other topics and subscriptions working (QoS ${qos})`, async () => {
      await using broker = new MemoryBroker(oneMessage);
      const client = await refusedClient(broker, qos);
      client.subscribe("other", { qos: 0 });
      await broker.settled();
      for (const later of [0, 1] as const) client.publish("other", `later${later}`, { qos: later });
      await broker.settled();
      assert.deepEqual(client.words(), ["suback 0", "later0 qos0", "later1 qos0", "puback #4"]);
    });

    it(`closes its connection once the queue has room, and only QoS 0 passes it then (QoS ${qos})`, async () => {
      await using broker = new MemoryBroker(oneMessage);
      const client = await refusedClient(broker, qos);
      const back = await connect(broker, "away", persistent);
      back.take();
      for (const topic of ["full", "other"]) client.publish(topic, "later", { qos: 1 });
      client.publish("full", "reading");
      await broker.settled();
      await passSeconds(broker, 1);
      assert.deepEqual([client.words(), client.closed, back.words()], [[], true, ["reading qos0"]]);
    });
  }

  it("keeps its connection while another queue is still full, and no later message of its topic passes it", async () => {
    await using broker = new MemoryBroker(oneMessage);
    const client = await refusedClient(broker, 1);
    const gone = await connect(broker, "gone", persistent);
    gone.subscribe("still-full");
    gone.disconnect();
    await broker.settled();
    for (const text of ["first", "refused"]) client.publish("still-full", text, { qos: 1 });
    const back = await connect(broker, "away", persistent);
    await passSeconds(broker, 3);
    client.publish("full", "later", { qos: 1 });
    await broker.settled();
    assert.deepEqual([client.closed, back.words().at(-1)], [false, "first qos1 #1"]);
  });

  it("does not keep its client from emptying the queue that is full", async () => {
    await using broker = new MemoryBroker(oneMessage);
    const session = { version: 4, cleanStart: false } as const;
    const client = await connect(broker, "c", session);
    client.subscribe("own");
    client.disconnect();
    (await connect(broker, "other")).publish("own", "first", { qos: 1 });
    await broker.settled();
    const back = broker.stream();
    back.connect("c", session);
    for (let count = 0; count < 200; count++) back.publish("own", "more", { qos: 1 });
    await broker.settled();
    const delivered = back.take().filter((packet) => packet.type === "publish");
    for (const { packetId } of delivered) back.answer("puback", packetId);
    await broker.settled();
    await passSeconds(broker, 1);
    assert.equal(back.closed, true);
    const words = (await connect(broker, "c", session)).words();
    assert.deepEqual(
      words.filter((word) => word.startsWith("first")),
      [],
    );
  });

  it("is not acknowledged when a hook times out", async () => {
    const hooks: Hooks = { beforePublish: () => new Promise(() => {}) };
    await using broker = new MemoryBroker({}, { hooks });
    const client = await connect(broker, "c", { version: 4 });
    client.publish("t", "x", { qos: 1 });
    await broker.settled();
    await passSeconds(broker, 12);
    assert.deepEqual([client.words(), client.closed], [["connack"], true]);
  });
});
