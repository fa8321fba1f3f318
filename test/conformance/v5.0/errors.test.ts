import assert from "node:assert/strict";
import { malformedPackets } from "../../fixtures/codec/vectors/malformed.ts";
import {
  fence,
  onlyAkasa,
  packets,
  prop,
  RawClient,
  settle,
  startTestBroker,
  statement,
  type TestBroker,
} from "../../kit/mod.ts";
import { badPackets } from "./bad-packets.ts";
import { refusal } from "./expect-refused.ts";
import { watching } from "./watching.ts";

const version = 5;

/** What is wrong with how the broker answers these bytes behind a CONNECT; undefined when nothing is. */
async function faultAfterConnect(
  broker: TestBroker,
  packet: Buffer,
  codes: readonly number[],
): Promise<string | undefined> {
  const client = await RawClient.connected(broker, version);
  client.send(packet);
  try {
    const answers = await client.expectClosed();
    const last = answers.at(-1);
    if (answers.length > 1) return `${answers.length} packets came`;
    if (last === undefined) return process.env["TEST_TARGET"] === undefined ? "no DISCONNECT came" : undefined;
    if (last.type !== "disconnect") return `a ${last.type} came`;
    if (last.reasonCode < 0x80) return `DISCONNECT 0x${last.reasonCode.toString(16)}`;
    return codes.length === 0 || codes.includes(last.reasonCode)
      ? undefined
      : `DISCONNECT 0x${last.reasonCode.toString(16)}`;
  } catch (error) {
    return String(error);
  }
}

/** What is wrong with how the broker refuses these first bytes of a connection. */
async function faultAsConnect(
  broker: TestBroker,
  packet: Buffer,
  codes: readonly number[],
): Promise<string | undefined> {
  try {
    const answer = await refusal(broker, packet);
    if (answer === undefined || codes.length === 0 || codes.includes(answer.reasonCode)) return undefined;
    return `CONNACK 0x${answer.reasonCode.toString(16)}`;
  } catch (error) {
    return String(error);
  }
}

interface BadPacket {
  readonly name: string;
  readonly packet: Buffer;
  readonly codes: readonly number[];
  readonly afterConnect: boolean;
}

/** Each of them ends its connection and nobody else's. */
async function expectEachEnds(list: readonly BadPacket[]): Promise<void> {
  await using broker = await startTestBroker();
  const bystander = await watching(broker, "bystander/#");
  const publisher = await RawClient.connected(broker, version);
  const faults: string[] = [];
  for (const { name, packet, codes, afterConnect } of list) {
    const fault = await (afterConnect ? faultAfterConnect : faultAsConnect)(broker, packet, codes);
    if (fault !== undefined) faults.push(`${name}: ${fault}`);
  }
  assert.deepEqual(faults, []);
  await publisher.publishAcked("bystander/a", "undisturbed", { qos: 2 });
  assert.equal((await bystander.receive()).payload.toString(), "undisturbed");
  await fence(publisher, bystander);
  await bystander.expectNothing();
}

const target = process.env["TEST_TARGET"];

statement(
  "5.0",
  "MQTT-4.13.1-1",
  "each of many malformed packets and protocol errors ends its connection",
  async () => {
    const list = badPackets.filter(({ passesMosquitto }) => target === undefined || passesMosquitto !== true);
    assert.ok(list.length >= 60, `${list.length}`);
    // Another broker may find another code for the same.
    await expectEachEnds(target === undefined ? list : list.map((row) => ({ ...row, codes: [] })));
  },
);

statement("5.0", "MQTT-4.13.1-1", "every packet that the codec refuses ends its connection", async () => {
  onlyAkasa("mosquitto 2.0.11 lets some of them pass");
  const list = malformedPackets.filter((row) => row.version === 5);
  assert.ok(list.length > 100);
  await expectEachEnds(
    list.map(({ name, hex, reasonCode, afterConnect }) => {
      // AUTH is out of place here whatever it holds; a broker need not look into it.
      const codes = hex.startsWith("f0") ? [reasonCode, 0x82] : [reasonCode];
      return { name, packet: packets.raw(hex), codes, afterConnect };
    }),
  );
});

statement("5.0", "MQTT-4.13.1-1", "the packets before the bad one are handled, later ones are not", async () => {
  await using broker = await startTestBroker();
  const watcher = await watching(broker, "around/#");
  const client = await RawClient.connected(broker, version);
  client.send(
    packets.publish({ version, topic: "around/before", retain: true, payload: "x" }),
    packets.publish({ version, topic: "around/bad", qos: 3, packetId: 1 }),
    packets.publish({ version, topic: "around/behind", retain: true, payload: "x" }),
  );
  await client.expectClosed();
  assert.equal((await watcher.receive()).topic, "around/before");
  await settle(broker);
  await watcher.expectNothing();
});

statement("5.0", "MQTT-4.13.1-1", "an error ends the connection but not the session", async () => {
  await using broker = await startTestBroker();
  const who = { clientId: "s", properties: [[prop.sessionExpiryInterval, 3600]] } as const;
  const client = await RawClient.connected(broker, version, who);
  await client.subscribe("kept/a", { qos: 1 });
  client.send(packets.raw("82 00"));
  await client.expectClosed();
  const publisher = await RawClient.connected(broker, version);
  await publisher.publishAcked("kept/a", "waited");
  const again = await RawClient.open(broker, version);
  assert.equal((await again.connect({ ...who, cleanStart: false })).sessionPresent, true);
  assert.equal((await again.receive()).payload.toString(), "waited");
});

statement(
  "5.0",
  "MQTT-4.13.2-1",
  "the connection ends after a client's DISCONNECT of an error, with its will",
  async () => {
    await using broker = await startTestBroker();
    for (const reasonCode of [0x80, 0x81, 0x82, 0x83, 0x90, 0x93, 0x94, 0x95, 0x96, 0x97, 0x98, 0x99]) {
      const client = await RawClient.connected(broker, version);
      client.send(packets.disconnect({ reasonCode }));
      assert.deepEqual(await client.expectClosed(), []);
    }
    onlyAkasa("mosquitto 2.0.11 sends the will after code 4 only");
    const watcher = await watching(broker, "will/a");
    const client = await RawClient.connected(broker, version, { will: { topic: "will/a" } });
    client.send(packets.disconnect({ reasonCode: 0x80 }));
    await client.expectClosed();
    assert.equal((await watcher.receive()).topic, "will/a");
  },
);

statement("5.0", "MQTT-4.13.2-1", "the broker's CONNACK or DISCONNECT of an error is followed by the end", async () => {
  await using broker = await startTestBroker();
  const refused = packets.connect({ version, properties: [[prop.authenticationMethod, "X-NONE"]] });
  await refusal(broker, refused);
  const client = await RawClient.connected(broker, version);
  client.publish("a/+", "x");
  await client.expectClosed();
});

statement("5.0", "MQTT-4.13.2-1", "a failure in an acknowledgement does not end the connection", async () => {
  await using broker = await startTestBroker({ max_subscriptions_per_session: 1, max_retained_messages: 0 });
  const client = await RawClient.connected(broker, version);
  assert.deepEqual((await client.subscribe([{ filter: "a" }, { filter: "b" }])).reasonCodes, [0x00, 0x97]);
  assert.equal((await client.publishAcked("b", "x", { qos: 1, retain: true })).reasonCode, 0x97);
  assert.equal((await client.publishAcked("b", "x", { qos: 2, retain: true })).reasonCode, 0x97);
  await client.expectNothing();
});
