import { Publication } from "../../../storage/store/mod.ts";

/**
 * Copies a message out of its page, which it would otherwise keep in memory until the sink has stored it.
 * @param receivedAt the arrival time of the copy, in monotonic milliseconds
 */
export function withArrival(source: Publication, receivedAt: number): Publication {
  const { topic, payload, qos, retain, messageExpiryInterval: interval, publisherId, userName } = source;
  // After a step of the clock, the timestamp is far from the arrival. The message must not expire earlier for that.
  const earlierSeconds = Math.max(0, Math.round((source.receivedAt - receivedAt) / 1000));
  const messageExpiryInterval = interval < 0 ? interval : Math.min(interval + earlierSeconds, 0xffff_ffff);
  const properties = source.bytes.subarray(source.propertiesStart, source.propertiesEnd);
  const head = { topic, qos, retain, messageExpiryInterval, receivedAt, publisherId, userName };
  return new Publication({ ...head, properties, payload });
}
