import type { Packet, Properties } from "../protocol/mod.ts";
import { packetSize } from "./packet.ts";
import { isEncodableText } from "./write-field.ts";

/** An MQTT 5.0 client's limits on response packets. */
export interface ResponseLimits {
  /** Maximum Packet Size in bytes (section 3.1.2.11.4); Infinity if not set. */
  readonly packetSizeMax: number;
  /** Request Problem Information (section 3.1.2.11.7); true if not set. */
  readonly problemInformation: boolean;
}

/** The packets that have a Reason String. */
export type Answer = Extract<
  Packet,
  { type: "connack" | "puback" | "pubrec" | "pubrel" | "pubcomp" | "suback" | "unsuback" | "disconnect" | "auth" }
>;

/**
 * Removes the properties that an MQTT 5.0 client must not receive.
 *
 * [MQTT-3.1.2-29] A client that asked for no problem information gets Reason String and User Properties in CONNACK and
 * DISCONNECT only.
 *
 * [MQTT-3.2.2-19] [MQTT-3.2.2-20] [MQTT-3.4.2-2] [MQTT-3.4.2-3] [MQTT-3.5.2-2] [MQTT-3.5.2-3] [MQTT-3.6.2-2]
 * [MQTT-3.6.2-3] [MQTT-3.7.2-2] [MQTT-3.7.2-3] [MQTT-3.9.2-1] [MQTT-3.9.2-2] [MQTT-3.11.2-1] [MQTT-3.11.2-2]
 * [MQTT-3.14.2-3] [MQTT-3.14.2-4] [MQTT-3.15.2-2] [MQTT-3.15.2-3] Where the packet exceeds the client's Maximum Packet
 * Size, the User Properties are removed first, and then the more useful Reason String.
 *
 * If the packet is still too large, the caller must not send it [MQTT-3.1.2-24].
 */
export function trimProperties<P extends Answer>(packet: P, limits: ResponseLimits): P {
  const { reasonString, userProperties } = packet.properties;
  if (reasonString === undefined && userProperties === undefined) return packet;
  const mayExplain = limits.problemInformation || packet.type === "connack" || packet.type === "disconnect";
  let trimmed = mayExplain ? packet : without(without(packet, "userProperties"), "reasonString");
  // Hooks and authenticators supply Reason Strings. An invalid one must not cost the client its reason code.
  if (reasonString !== undefined && !isEncodableText(reasonString)) trimmed = without(trimmed, "reasonString");
  if (packetSize(trimmed, 5) > limits.packetSizeMax) trimmed = without(trimmed, "userProperties");
  if (packetSize(trimmed, 5) > limits.packetSizeMax) trimmed = without(trimmed, "reasonString");
  return trimmed;
}

function without<P extends Answer>(packet: P, name: "reasonString" | "userProperties"): P {
  const properties: Properties = { ...packet.properties };
  delete properties[name];
  return { ...packet, properties };
}
