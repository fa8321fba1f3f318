import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Authenticator, Verdict } from "../../../security/authentication/mod.ts";
import type { Packet } from "../../../foundation/protocol/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

/** Accepts every client, but the client `device` only when the test finishes its login. */
class SlowLogin implements Authenticator {
  readonly #verdict = Promise.withResolvers<Verdict>();
  isWaiting: () => boolean = () => false;

  authenticate({ clientId, isWaiting }: Parameters<Authenticator["authenticate"]>[0]): Verdict | Promise<Verdict> {
    if (clientId !== "device") return { kind: "accepted", userName: null };
    if (isWaiting !== undefined) this.isWaiting = isWaiting;
    return this.#verdict.promise;
  }

  finish(): void {
    this.#verdict.resolve({ kind: "accepted", userName: null });
  }

  close(): void {}
}

/** Makes the broker postpone the next CONNECT, as it does during a burst of connections. */
function postponeNextConnect(context: TestContext, broker: MemoryBroker): void {
  context.mock.getter(broker.shard.turn, "isLong", () => true, { times: 1 });
}

/** Sends CONNECT, PUBLISH and DISCONNECT in one write. */
function publishOnce(context: TestContext, broker: MemoryBroker): MemoryClient {
  const device = broker.stream();
  const packets: Packet[] = [];
  const send = context.mock.method(device, "send", (...sent: readonly Packet[]) => void packets.push(...sent));
  device.connect("device");
  device.publish("t", "reading");
  device.disconnect();
  send.mock.restore();
  device.send(...packets);
  return device;
}

for (const isPostponed of [false, true]) {
  const login = isPostponed ? "a postponed login" : "its login";
  for (const close of ["end", "destroy"] as const) {
    const verb = close === "end" ? "half-closes" : "resets";

    test(`a client that publishes and ${verb} during ${login} has its message delivered`, async (context) => {
      const authenticator = new SlowLogin();
      await using broker = new MemoryBroker({}, { authenticator });
      const subscriber = broker.stream();
      subscriber.connect("subscriber");
      subscriber.subscribe("t");
      await broker.settled();
      subscriber.take();
      if (isPostponed) postponeNextConnect(context, broker);
      const device = publishOnce(context, broker);
      await broker.settled();
      device.peer[close]();
      await broker.settled();
      authenticator.finish();
      await broker.settled();
      assert.deepEqual(
        subscriber.take().map(({ type }) => type),
        ["publish"],
      );
      assert.equal(broker.shard.context.connections.size, 1);
    });

    test(`a client that sends only CONNECT and ${verb} during ${login} needs no password check`, async (context) => {
      const authenticator = new SlowLogin();
      await using broker = new MemoryBroker({}, { authenticator });
      if (isPostponed) postponeNextConnect(context, broker);
      const device = broker.stream();
      device.connect("device");
      await broker.settled();
      assert.equal(authenticator.isWaiting(), true);
      device.peer[close]();
      await broker.settled();
      assert.equal(authenticator.isWaiting(), false);
    });
  }
}

test("a client that publishes and resets before its CONNECT is parsed has its message delivered", async (context) => {
  const authenticator = new SlowLogin();
  authenticator.finish();
  await using broker = new MemoryBroker({}, { authenticator });
  const subscriber = broker.stream();
  subscriber.connect("subscriber");
  subscriber.subscribe("t");
  await broker.settled();
  subscriber.take();
  postponeNextConnect(context, broker);
  publishOnce(context, broker).peer.destroy();
  await broker.settled();
  assert.deepEqual(subscriber.words(), ["reading qos0"]);
});

test("a reset client whose login never finishes is released at the connect timeout", async (context) => {
  await using broker = new MemoryBroker({ connect_timeout_seconds: 5 }, { authenticator: new SlowLogin() });
  const device = publishOnce(context, broker);
  await broker.settled();
  device.peer.destroy();
  await broker.settled();
  await broker.advance(7);
  assert.equal(broker.shard.context.connections.size, 0);
});
