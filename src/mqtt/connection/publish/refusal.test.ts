import assert from "node:assert/strict";
import { test } from "node:test";
import type { Verdict } from "../../../security/authentication/mod.ts";
import { type LogFields, silentLogger } from "../../../foundation/base/mod.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { ReasonCode } from "../../../foundation/protocol/mod.ts";

/** A broker whose authenticator always says the same, and what it logs by default. */
function brokerThatSays(verdict: Verdict): { broker: MemoryBroker; lines: (LogFields & { message: string })[] } {
  const lines: (LogFields & { message: string })[] = [];
  const logger = {
    ...silentLogger,
    info: (message: string, fields: LogFields = {}) => void lines.push({ message, ...fields }),
  };
  const authenticator = { authenticate: () => verdict, close: () => {} };
  return { broker: new MemoryBroker({}, { authenticator, logger }), lines };
}

test("a refused client is logged with identifier, address, listener and reason, and its password is not", async () => {
  const reason = "the token has expired";
  const { broker, lines } = brokerThatSays({ kind: "refused", reasonCode: ReasonCode.notAuthorized, reason });
  await using stopping = broker;
  const client = stopping.stream();
  client.connect("device", { userName: "ann", password: Buffer.from("s3cret") });
  await broker.settled();
  assert.deepEqual(client.words(), ["refused 135"]);
  const line = lines.find(({ message }) => message === "client refused");
  assert.equal(line?.["clientId"], "device");
  assert.equal(line["listener"], "memory");
  assert.equal(line["reason"], reason);
  assert.match(String(line["address"]), /^memory/);
  assert.ok(!JSON.stringify(lines).includes("s3cret"));
});

/** What breaks off or keeps out a client, and what the log says of it. */
const denials: readonly [name: string, message: string, reason: RegExp, send: (client: MemoryClient) => void][] = [
  [
    "a packet that is too large",
    "connection closed by broker",
    /3000005 bytes, the maximum is 1000/,
    (client) => {
      client.connect("c");
      client.peer.send(Buffer.of(0x30, 0xc0, 0x8d, 0xb7, 0x01));
    },
  ],
  [
    "a message whose topic is refused",
    "publish denied",
    /control character/,
    (client) => {
      client.connect("c");
      client.publish("a\tb", "x");
    },
  ],
  [
    "a will that is refused",
    "client refused",
    /\$SYS/,
    (client) => {
      const will = { topic: "$SYS/x", payload: Buffer.from("x"), qos: 0, retain: false, properties: {} } as const;
      client.connect("c", { will });
    },
  ],
  ["what is no MQTT", "client refused", /CONNECT/, (client) => client.peer.send(Buffer.from("GET / HTTP/1.1\r\n\r\n"))],
  [
    "a client whose identifier connects again",
    "connection closed by broker",
    /same client identifier/,
    (client) => {
      client.connect("other");
    },
  ],
];

for (const [name, message, reason, send] of denials) {
  test(`the default log says why: ${name}`, async () => {
    const lines: LogFields[] = [];
    const info = (text: string, fields: LogFields = {}): void => void (text === message && lines.push(fields));
    await using broker = new MemoryBroker({ max_packet_size_server: 1000 }, { logger: { ...silentLogger, info } });
    broker.stream().connect("other");
    send(broker.stream());
    await broker.settled();
    assert.equal(lines.length, 1);
    assert.match(String(lines[0]?.["reason"]), reason);
    assert.match(String(lines[0]?.["address"]), /^memory/);
  });
}

test("a client that no authenticator recognizes is refused as one with a wrong password is", async () => {
  await using broker = brokerThatSays({ kind: "unknown" }).broker;
  const client = broker.stream();
  client.connect("c", { userName: "eve" });
  await broker.settled();
  assert.deepEqual(client.words(), ["refused 134"]);
});

test("a connection knows what its client has proved", async () => {
  await using broker = brokerThatSays({ kind: "accepted", userName: "ann", groups: ["staff"] }).broker;
  const client = broker.stream();
  client.connect("c");
  await broker.settled();
  const [connection] = broker.shard.context.connections;
  assert.equal(connection?.identity.userName, "ann");
  assert.deepEqual(connection.identity.groups, ["staff"]);
  assert.equal(connection.listener.name, "memory");
});
