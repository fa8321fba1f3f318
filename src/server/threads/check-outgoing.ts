import { encodeForwardedProperties } from "../../foundation/codec/mod.ts";
import type { OutgoingMessage } from "../../mqtt/hooks/mod.ts";
import { routedTopicOf } from "../operations/mod.ts";

/** @throws TypeError if the message has an invalid topic, QoS or properties */
export function checkOutgoing({ topic, tenant, qos = 0, properties, userName = "" }: OutgoingMessage): void {
  routedTopicOf({ topic, tenant });
  if (![0, 1, 2].includes(qos)) throw new TypeError(`not a QoS: ${String(qos)}`);
  if (typeof userName !== "string") throw new TypeError("userName must be a string");
  if (properties !== undefined) encodeForwardedProperties(properties);
}
