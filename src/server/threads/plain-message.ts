import { type OutgoingMessage, type ReadonlyMessage, plainClient } from "../../mqtt/hooks/mod.ts";
import type { Properties } from "../../foundation/protocol/mod.ts";

/** A message as plain values that can be posted to another thread. */
export interface PlainMessage extends Omit<ReadonlyMessage, "payload" | "payloadBytes"> {
  readonly payload: Uint8Array;
}

/** Converts a message to plain values. */
export function plainMessage(message: ReadonlyMessage): PlainMessage {
  const { publisherId, tenant, topic, payload, qos, retain, properties } = message;
  const client = message.client === null ? null : plainClient(message.client);
  return {
    client,
    publisherId,
    ...(tenant === undefined ? {} : { tenant }),
    topic,
    payload: unpooled(payload),
    qos,
    retain,
    properties: plainProperties(properties),
  };
}

/** Rebuilds a message that another thread has posted, in the form that hooks receive. */
export function readMessage(message: PlainMessage): ReadonlyMessage {
  const { buffer, byteOffset, byteLength } = message.payload;
  const payload = Buffer.from(buffer as ArrayBuffer, byteOffset, byteLength);
  return { ...message, payload, payloadBytes: byteLength };
}

/** Converts a message to be published to plain values. */
export function plainOutgoing(message: OutgoingMessage): OutgoingMessage {
  const { topic, tenant, payload, qos, retain, properties, publisherId, userName, paced } = message;
  return {
    topic,
    ...(tenant === undefined ? {} : { tenant }),
    ...(payload === undefined ? {} : { payload: payload instanceof Uint8Array ? unpooled(payload) : payload }),
    ...(qos === undefined ? {} : { qos }),
    ...(retain === undefined ? {} : { retain }),
    ...(properties === undefined ? {} : { properties: plainProperties(properties) }),
    ...(publisherId === undefined ? {} : { publisherId }),
    ...(userName === undefined ? {} : { userName }),
    ...(paced === undefined ? {} : { paced }),
  };
}

function plainProperties(properties: Readonly<Properties>): Properties {
  const { correlationData: data } = properties;
  return data instanceof Uint8Array ? { ...properties, correlationData: unpooled(data) } : { ...properties };
}

/** Posting a view clones its whole backing store, which for a small Buffer is the pool. */
function unpooled(bytes: Uint8Array): Uint8Array {
  return bytes.byteLength === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
}
