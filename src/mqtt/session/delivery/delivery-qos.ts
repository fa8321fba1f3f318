import type { Qos } from "../../../foundation/protocol/mod.ts";

/**
 * Returns the delivery QoS: the lower of the message's and the subscription's QoS [MQTT-3.8.4-8], but at least `least`.
 * In-process clients use `least` to avoid losing QoS 0 messages.
 */
export function deliveryQos(published: Qos, subscribed: Qos, least: Qos): Qos {
  const qos = published < subscribed ? published : subscribed;
  return qos < least ? least : qos;
}
