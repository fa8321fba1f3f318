// The steps that the features share.
import assert from "node:assert/strict";
import type { PublishOptions, PublishPacket, RawClient } from "../../../kit/mod.ts";
import type { Site } from "./site.ts";

/** Leaves an offline session with a subscription. */
export async function subscribeOffline(site: Site, clientId: string, filter: string): Promise<void> {
  const client = await site.connect(clientId);
  await client.subscribe(filter, { qos: 2 });
  await client.disconnect();
}

/** Publishes in order, and waits for each acknowledgement. */
export async function publish(
  site: Site,
  topic: string,
  payloads: readonly (string | Buffer)[],
  { tenant, ...options }: PublishOptions & { readonly tenant?: "acme" } = {},
): Promise<void> {
  const client = await site.connect("publisher", tenant === undefined ? {} : { tenant });
  for (const payload of payloads) assert.ok((await client.publishAcked(topic, payload, options)).reasonCode < 0x80);
  await client.disconnect();
}

/** Receives and acknowledges a number of messages. */
export async function receive(client: RawClient, count: number): Promise<PublishPacket[]> {
  const received: PublishPacket[] = [];
  while (received.length < count) received.push(await client.take("publish"));
  for (const packet of received) await client.acknowledge(packet);
  return received;
}

export function textsOf(packets: readonly PublishPacket[]): string[] {
  return packets.map(({ payload }) => payload.toString());
}

/** Asserts that the client receives these payloads, and then nothing before a new message on the topic. */
export async function expectOnly(
  site: Site,
  client: RawClient,
  topic: string,
  payloads: readonly string[],
): Promise<void> {
  assert.deepEqual(textsOf(await receive(client, payloads.length)), payloads);
  await publish(site, topic, ["new"]);
  assert.deepEqual(textsOf(await receive(client, 1)), ["new"]);
}
