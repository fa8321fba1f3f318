// What MQTT itself requires a broker to store, and delayed messages.
import assert from "node:assert/strict";
import { packets, prop, properties, property, type Property, type RawClient } from "../../../kit/mod.ts";
import type { Feature, Site } from "./site.ts";
import { expectOnly, publish, receive, subscribeOffline, textsOf } from "./traffic.ts";

/** Has every byte value, and is larger than a block of any log or table. */
const binary = Buffer.from(Array.from({ length: 70_000 }, (_, index) => index % 256));

const messageProperties: Property[] = [
  [prop.contentType, "text/plain"],
  [prop.responseTopic, "replies/1"],
  [prop.correlationData, Buffer.of(0, 1, 2)],
  [prop.userProperty, ["unit", "°C"]],
];

const backlog = Array.from({ length: 40 }, (_, index) => `message ${index}`);

const queuedMessages: Feature = {
  name: "offline sessions get their queued messages in order, without the acknowledged messages",
  since: "354b24a",
  async firstRun(site) {
    const old = await site.connect("queued-3.1.1", { version: 4 });
    await old.subscribe("queued/#", { qos: 1 });
    await old.disconnect();
    const client = await site.connect("queued-5.0");
    await client.subscribe("queued/#", { qos: 2 });
    await publish(site, "queued/a", ["acknowledged"]);
    await client.receive();
    await client.disconnect();
    await publish(site, "queued/a", backlog.slice(0, 20));
  },
  lastRun: (site) => publish(site, "queued/b", backlog.slice(20), { qos: 2 }),
  async verify(site) {
    await expectOnly(site, await site.connect("queued-5.0"), "queued/c", backlog);
    const old = await site.connect("queued-3.1.1", { version: 4 });
    await expectOnly(site, old, "queued/c", ["acknowledged", ...backlog, "new"]);
  },
};

const messageContents: Feature = {
  name: "a queued message keeps its topic, QoS, properties and binary payload, unless it has expired",
  since: "354b24a",
  firstRun: (site) => subscribeOffline(site, "contents", "contents/#"),
  async lastRun(site) {
    await publish(site, "contents/old", ["expired"], { properties: [[prop.messageExpiryInterval, 3600]] });
    await publish(site, "contents/温度", [binary], { qos: 2, properties: messageProperties });
  },
  async verify(site) {
    const message = await (await site.connect("contents")).receive();
    assert.deepEqual([message.topic, message.qos, message.payload], ["contents/温度", 2, binary]);
    for (const [id, value] of messageProperties) assert.deepEqual(properties(message, id), [value]);
  },
};

const subscriptions: Feature = {
  name: "subscriptions keep their options, identifier and share group, and an unsubscribed filter stays removed",
  since: "354b24a",
  async firstRun(site) {
    const client = await site.connect("options");
    await client.subscribe("options/a", { qos: 1, noLocal: true, properties: [[prop.subscriptionIdentifier, 42]] });
    await client.subscribe("options/removed", { qos: 1 });
    await client.subscribe("$share/group/options/shared", { qos: 1 });
  },
  lastRun: async (site) => void (await (await site.connect("options")).unsubscribe("options/removed")),
  async verify(site) {
    const client = await site.connect("options");
    await client.publishAcked("options/a", "own");
    await publish(site, "options/removed", ["removed"]);
    await publish(site, "options/a", ["other"], { qos: 2 });
    const message = await client.receive();
    assert.deepEqual([textsOf([message]), message.qos], [["other"], 1]);
    assert.equal(property(message, prop.subscriptionIdentifier), 42);
    await expectOnly(site, client, "options/shared", []);
  },
};

const retainedMessages: Feature = {
  name: "retained messages have their latest value, and a deleted retained message stays deleted",
  since: "354b24a",
  async firstRun(site) {
    for (const name of ["kept", "replaced", "deleted"]) {
      await publish(site, `retained/${name}`, ["first"], { retain: true });
    }
  },
  async lastRun(site) {
    await publish(site, "retained/replaced", ["second"], { retain: true });
    await publish(site, "retained/deleted", [""], { retain: true });
  },
  async verify(site) {
    const client = await site.connect("retained");
    await client.subscribe("retained/#", { qos: 1 });
    const found = (await receive(client, 2)).map(({ topic, payload }) => `${topic} ${payload.toString()}`);
    assert.deepEqual(found.toSorted(), ["retained/kept first", "retained/replaced second"]);
    await expectOnly(site, client, "retained/end", []);
  },
};

const outgoingInFlight: Feature = {
  name: "outgoing QoS 2 messages in flight resume with their packet identifiers",
  since: "354b24a",
  async lastRun(site) {
    const client = await site.connect("outgoing");
    await client.subscribe("outgoing", { qos: 2 });
    await publish(site, "outgoing", ["received", "unanswered"], { qos: 2 });
    const sent = [await client.next("publish"), await client.next("publish")];
    assert.deepEqual(
      sent.map(({ packetId }) => packetId),
      [1, 2],
    );
    client.send(packets.pubrec(1));
    await client.next("pubrel");
  },
  async verify(site) {
    const client = await site.connect("outgoing");
    await client.take("pubrel", { packetId: 1 });
    client.send(packets.pubcomp(1));
    const message = await client.receive();
    assert.deepEqual([textsOf([message]), message.packetId, message.dup], [["unanswered"], 2, true]);
    await expectOnly(site, client, "outgoing", []);
  },
};

const incomingInFlight: Feature = {
  name: "an incoming QoS 2 message that is sent again before its PUBREL is delivered once",
  since: "354b24a",
  firstRun: (site) => subscribeOffline(site, "incoming-reader", "incoming"),
  async lastRun(site) {
    const client = await site.connect("incoming");
    client.publish("incoming", "once", { qos: 2, packetId: 7 });
    await client.next("pubrec");
  },
  async verify(site) {
    const client = await site.connect("incoming");
    const completed = await client.publishAcked("incoming", "once", { qos: 2, packetId: 7, dup: true });
    assert.deepEqual([completed.type, completed.reasonCode], ["pubcomp", 0]);
    await expectOnly(site, await site.connect("incoming-reader"), "incoming", ["once"]);
  },
};

async function connectWithWill(site: Site, name: string, delaySeconds: number): Promise<RawClient> {
  const topic = `wills/${name}`;
  await subscribeOffline(site, `watcher-${name}`, topic);
  const delay: Property = [prop.willDelayInterval, delaySeconds];
  const client = await site.connect(name, { will: { topic, payload: name, qos: 1, properties: [delay] } });
  // SUBACK confirms that the session is stored.
  await client.subscribe("unused", { qos: 1 });
  return client;
}

const wills: Feature = {
  name: "the will of a connected client and a delayed will are each published once",
  since: "354b24a",
  // A kill could lose the time of the disconnect, at which the delay starts.
  firstRun: async (site) => (await connectWithWill(site, "delayed", 3600)).cut(),
  lastRun: async (site) => void (await connectWithWill(site, "connected", 0)),
  async verify(site) {
    for (const name of ["connected", "delayed"]) {
      await expectOnly(site, await site.connect(`watcher-${name}`), `wills/${name}`, [name]);
    }
  },
};

const delayedMessages: Feature = {
  name: "a delayed message that became due while the broker was down is published once",
  since: "354b24a",
  settings: { hooks: ["akasa:delayed-publish"] },
  firstRun: (site) => subscribeOffline(site, "later", "later"),
  lastRun: (site) => publish(site, "$delayed/3600/later", ["due"]),
  verify: async (site) => expectOnly(site, await site.connect("later"), "later", ["due"]),
};

const groupBacklog: Feature = {
  name: "the backlog of a shared subscription goes to a new member",
  since: "cb751d19",
  async firstRun(site) {
    await subscribeOffline(site, "absent-member", "$share/workers/backlog");
    await publish(site, "backlog", backlog.slice(0, 20));
  },
  lastRun: (site) => publish(site, "backlog", backlog.slice(20)),
  async verify(site) {
    const member = await site.connect("new-member");
    await member.subscribe("$share/workers/backlog", { qos: 1 });
    // Each shard has its own backlog, so only the set is certain.
    assert.deepEqual(textsOf(await receive(member, backlog.length)).toSorted(), backlog.toSorted());
    await expectOnly(site, member, "backlog", []);
  },
};

export const sessionFeatures: readonly Feature[] = [
  queuedMessages,
  messageContents,
  subscriptions,
  retainedMessages,
  outgoingInFlight,
  incomingInFlight,
  wills,
  delayedMessages,
  groupBacklog,
];
