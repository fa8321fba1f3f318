import assert from "node:assert/strict";
import { test } from "node:test";
import type { Authenticator, Verdict } from "../../../security/authentication/mod.ts";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { listenedMax, silentMilliseconds } from "./pending-connections.ts";

const clients = 50;

/** Lets everyone in, and takes a millisecond for each. */
class SlowAuthenticator implements Authenticator {
  readonly seen: string[] = [];
  readonly #clock: ManualClock;

  constructor(clock: ManualClock) {
    this.#clock = clock;
  }

  authenticate({ clientId }: { readonly clientId: string }): Verdict {
    this.#clock.advance(1);
    this.seen.push(clientId);
    return { kind: "accepted", userName: null };
  }

  close(): void {}
}

async function knocking(): Promise<{
  broker: MemoryBroker;
  manual: SlowAuthenticator;
  pendingConnections: MemoryClient[];
}> {
  const clock = new ManualClock();
  const manual = new SlowAuthenticator(clock);
  const broker = new MemoryBroker({}, { clock, authenticator: manual });
  const pendingConnections = Array.from({ length: clients }, () => broker.stream());
  await broker.settled();
  return { broker, manual, pendingConnections };
}

test("many clients that connect at the same moment let others in between, and all get in, in their order", async () => {
  const { broker, manual, pendingConnections } = await knocking();
  await using _ = broker;
  const other = broker.stream();
  other.connect("other");
  await broker.settled();
  other.take();
  for (const [index, pending] of pendingConnections.entries()) pending.connect(`c${index}`);
  other.send({ type: "pingreq" });
  let answered = 0;
  while (answered === 0) {
    await new Promise((resolve) => setImmediate(resolve));
    answered = other.take().length;
  }
  assert.ok(manual.seen.length < clients / 2, `${manual.seen.length} were heard before the ping was answered`);
  for (let turn = 0; turn < 20; turn++) await broker.settled();
  assert.deepEqual(
    manual.seen.slice(1),
    pendingConnections.map((_stranger, index) => `c${index}`),
  );
  for (const pending of pendingConnections) assert.deepEqual(pending.words(), ["connack"]);
});

test("packets after a deferred CONNECT are handled after it, even if the client closes immediately", async () => {
  const { broker, pendingConnections } = await knocking();
  await using _ = broker;
  const reader = broker.stream();
  reader.connect("reader");
  reader.subscribe("a", { qos: 0 });
  await broker.settled();
  reader.take();
  for (const [index, pending] of pendingConnections.entries()) {
    pending.connect(`c${index}`);
    pending.publish("a", `${index}`, { qos: 0 });
    pending.disconnect();
  }
  for (let turn = 0; turn < 20; turn++) await broker.settled();
  assert.deepEqual(
    reader.words(),
    pendingConnections.map((_stranger, index) => `${index} qos0`),
  );
});

test("a client that leaves before its CONNECT is read leaves no state", async () => {
  const { broker, manual, pendingConnections } = await knocking();
  await using _ = broker;
  for (const [index, pending] of pendingConnections.entries()) pending.connect(`c${index}`);
  for (const pending of pendingConnections) pending.peer.destroy();
  for (let turn = 0; turn < 20; turn++) await broker.settled();
  assert.ok(manual.seen.length < clients, `${manual.seen.length} were heard`);
  assert.deepEqual([broker.shard.statistics.connections, broker.shard.statistics.pendingConnectBytes], [0, 0]);
});

/** Lets everyone in at once. */
class QuickAuthenticator implements Authenticator {
  seen = 0;

  authenticate(): Verdict {
    this.seen++;
    return { kind: "accepted", userName: null };
  }

  close(): void {}
}

test("however fast clients are admitted, no turn handles more CONNECTs than its limit", async () => {
  const manual = new QuickAuthenticator();
  await using broker = new MemoryBroker({}, { authenticator: manual });
  const pendingConnections = Array.from({ length: 1000 }, () => broker.stream());
  await broker.settled();
  for (const [index, pending] of pendingConnections.entries()) pending.connect(`c${index}`);
  const perTurn: number[] = [];
  const { onEnd } = broker.shard.turn;
  let before = 0;
  broker.shard.turn.onEnd = () => {
    perTurn.push(manual.seen - before);
    before = manual.seen;
    onEnd();
  };
  while (manual.seen < pendingConnections.length) await broker.settled();
  assert.equal(Math.max(...perTurn), listenedMax);
  for (const pending of pendingConnections) assert.deepEqual(pending.words(), ["connack"]);
});

test("a burst of silent connections does not lock out a later client", async () => {
  await using broker = new MemoryBroker();
  for (let index = 0; index < 1000; index++) broker.stream();
  const late = broker.stream();
  late.connect("late");
  while (late.inbox.length === 0) {
    broker.clock.advance(1);
    await broker.settled();
  }
  assert.deepEqual(late.words(), ["connack"]);
  // Each of the crowd had its few milliseconds, a turn's worth of them at a time.
  assert.ok(broker.clock.now() <= 20 * (silentMilliseconds + 1), `after ${broker.clock.now()} ms`);
});
