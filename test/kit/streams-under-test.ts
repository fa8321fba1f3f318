import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startTestBroker, type TestBroker } from "./broker-under-test.ts";
import { prop } from "./property-table.ts";
import { type ConnectOptions, RawClient } from "./raw-client.ts";
import type { PublishPacket } from "./server-packet.ts";
import type { ConfigOverrides } from "./start-akasa.ts";
import { temporaryFolder } from "./temporary-folder.ts";

/** Returns a function that starts brokers on one data folder, each with these settings and its own. */
export function durableBrokers(settings: ConfigOverrides): (more?: ConfigOverrides) => Promise<TestBroker> {
  const data_dir = join(temporaryFolder("streams"), "data");
  return (more = {}) => startTestBroker({ durability: "local", data_dir, ...settings, ...more });
}

/** Writes access rules, and returns the setting `acl`. */
export function aclFile(text: string): { file: string } {
  const file = join(temporaryFolder("acl"), "acl");
  writeFileSync(file, text);
  return { file };
}

/** CONNECT options for a persistent MQTT 5.0 session. */
export function persistent(clientId: string, receiveMaximum = 100): ConnectOptions {
  const properties = [
    [prop.sessionExpiryInterval, 1000],
    [prop.receiveMaximum, receiveMaximum],
  ] as const;
  return { clientId, cleanStart: false, properties };
}

/** Connects an MQTT 5.0 client and subscribes it at QoS 1. */
export async function subscribed(broker: TestBroker, filter: string, options: ConnectOptions = {}): Promise<RawClient> {
  const client = await RawClient.connected(broker, 5, options);
  assert.deepEqual((await client.subscribe(filter, { qos: 1 })).reasonCodes, [1]);
  return client;
}

/** Publishes messages at QoS 1, a few at a time, and waits for their acknowledgements. */
export async function publishAll(client: RawClient, messages: readonly (readonly [string, string])[]): Promise<void> {
  for (let at = 0; at < messages.length; at += 50) {
    const some = messages.slice(at, at + 50);
    for (const [topic, payload] of some) client.publish(topic, payload, { qos: 1 });
    for (let left = some.length; left > 0; left--) assert.equal((await client.take("puback")).reasonCode, 0);
  }
}

/** The texts of the numbers from `from` up to, but not including, `to`. */
export function numbers(from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, index) => String(from + index));
}

/** Receives and acknowledges messages, and returns their payloads without padding. */
export async function payloads(client: RawClient, count: number): Promise<string[]> {
  const received: string[] = [];
  while (received.length < count) received.push((await client.receive()).payload.toString().trim());
  return received;
}

/** The first value of a user property. */
export function userProperty({ properties }: PublishPacket, name: string): string | undefined {
  const pairs = properties.flatMap(([id, value]) => (id === prop.userProperty ? [value as readonly string[]] : []));
  return pairs.find(([key]) => key === name)?.[1];
}
