import assert from "node:assert/strict";
import { it } from "node:test";
import type { MosquittoDatabase, MosquittoMessage, MosquittoQueued } from "./mosquitto-database.ts";
import { mosquittoLines } from "./mosquitto-lines.ts";

function message(qos: number): MosquittoMessage {
  const [payload, properties] = [Buffer.from("m"), Buffer.alloc(0)];
  return {
    topic: `t/${qos}`,
    payload,
    qos,
    retain: false,
    expiresAt: 0,
    publisher: "p",
    userName: "",
    port: 0,
    properties,
  };
}

function queued(number: bigint, qos: number): MosquittoQueued {
  const place = { retain: false, incoming: false, state: 11, identifiers: [] };
  return { clientId: "away", message: number, packetId: 0, qos, ...place };
}

it("QoS 0 messages that mosquitto had queued are imported only with queue_qos0_messages", () => {
  const database: MosquittoDatabase = {
    clients: [{ clientId: "away", expiryInterval: 0xffff_ffff, expiresAt: 0, lastPacketId: 0 }],
    subscriptions: [],
    messages: new Map([0, 1, 2].map((qos) => [BigInt(qos), message(qos)] as const)),
    queued: [0, 1, 2].map((qos) => queued(BigInt(qos), qos)),
    retained: [],
  };
  const waiting = [...mosquittoLines(database, 1_700_000_000_000)].flatMap((line) =>
    line.kind === "queued" ? [line.message?.topic] : [],
  );
  assert.deepEqual(waiting, ["t/1", "t/2"]);
  const all = [...mosquittoLines(database, 1_700_000_000_000, { queuesQos0: true })];
  assert.equal(all.filter(({ kind }) => kind === "queued").length, 3);
});
