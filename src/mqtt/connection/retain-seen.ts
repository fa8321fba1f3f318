import type { DeliveryOptions } from "../router/mod.ts";
import { PublishFlag } from "../session/mod.ts";
import type { Connection } from "./connection.ts";

/**
 * Returns the flags to send for a PUBLISH with RETAIN set. [MQTT-3.3.1-9 of 3.1.1] Older versions have no Retain As
 * Published, so RETAIN is cleared if the session inherited such a subscription from an MQTT 5.0 client.
 */
export function retainSeen(connection: Connection, options: DeliveryOptions, flags: number): number {
  return options.retainAsPublished && !hasRetainAsPublished(connection) ? flags & ~PublishFlag.retain : flags;
}

/** Returns true for clients that support Retain As Published: MQTT 5.0 clients and bridges. */
export function hasRetainAsPublished({ version, isBridge }: Connection): boolean {
  return version === 5 || isBridge;
}
