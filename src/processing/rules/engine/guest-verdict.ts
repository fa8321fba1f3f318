import { copyBytes } from "../../../foundation/base/mod.ts";
import type { ThreadMessage } from "../thread/batch.ts";
import { decodeForwardedProperties, encodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import type { GuestMessage, GuestResult } from "../wasm/guest-message.ts";
import { noProperties } from "../../../foundation/protocol/mod.ts";
import { type HookBroker, HookMessage, type Message } from "../../../mqtt/hooks/mod.ts";
import type { Changes } from "./message-changes.ts";

/** A module's verdict on a message: null to pass it unchanged, changes, a drop or a refusal. */
export type GuestVerdict = Changes | "dropped" | { readonly refusedWith: number } | null;

const nothing = Buffer.alloc(0);

/** Converts a hook message to a module's input. */
export function inputOf(message: Message, { clock }: HookBroker): GuestMessage {
  const { topic, properties, publisherId, qos, retain } = message;
  // No copy is needed here, because the payload is copied into the module's memory.
  const isHookMessage = message instanceof HookMessage;
  const payloadStart = isHookMessage ? message.payloadStart : 0;
  return {
    id: 0,
    at: clock.wallTime(),
    topic,
    payload: isHookMessage ? message.payloadMemory : message.payload,
    payloadStart,
    payloadEnd: payloadStart + message.payloadBytes,
    properties: properties === noProperties ? nothing : encodeForwardedProperties(properties),
    publisherId,
    qos,
    retain,
    expirySeconds: properties.messageExpiryInterval ?? -1,
  };
}

/** Like {@link inputOf}, but returns a copy that can wait for a thread. */
export function threadInputOf(message: Message, broker: HookBroker): ThreadMessage {
  const input = inputOf(message, broker);
  const { id, at, topic, properties, publisherId, qos, retain, expirySeconds } = input;
  const payload = Buffer.allocUnsafe(message.payloadBytes);
  const payloadEnd = copyBytes(payload, 0, input.payload, input.payloadStart, input.payloadEnd);
  const userName = message.client?.userName ?? "";
  const tenant = message.tenant ?? "";
  return {
    id,
    at,
    topic,
    payload,
    payloadStart: 0,
    payloadEnd,
    properties,
    publisherId,
    qos,
    retain,
    expirySeconds,
    userName,
    tenant,
  };
}

/** @throws Error if the module returned malformed properties */
export function verdictOf(result: GuestResult | undefined, { expirySeconds }: GuestMessage): GuestVerdict {
  if (result === undefined) return "dropped";
  if (result.kind === "unchanged") return null;
  if (result.kind === "refused") return { refusedWith: result.reasonCode };
  const { topic, payload, properties, qos, retain } = result;
  const changes: Changes = { qos, retain };
  if (payload !== null) changes.payload = { memory: payload, start: result.payloadStart, end: result.payloadEnd };
  if (topic !== null) changes.topic = topic;
  if (properties !== null) {
    const given = decodeForwardedProperties(Buffer.from(properties), 0, properties.length);
    changes.properties = expirySeconds < 0 ? given : { ...given, messageExpiryInterval: expirySeconds };
  }
  return changes;
}
