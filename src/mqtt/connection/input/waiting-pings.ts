// Keeps a publisher's Keep Alive working while its packets wait for a rate limit, a hook, a link, a shard or the store.
import { removePingreqs } from "../../../foundation/codec/mod.ts";
import { PacketType } from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";
import { sendPacket } from "../output/send-packet.ts";
import { Hold } from "../state.ts";
import { ConnectionTimer } from "../connection-timer.ts";

/** The holds that back-pressure uses. */
const backPressureHolds = Hold.publish | Hold.shards | Hold.store;

/** Maximum interval between PINGRESPs to a client that is not being read. Some clients wait only 10 s for one. */
const pingrespMillisecondsMax = 5000;

/**
 * Responds to the PINGREQs behind a waiting PUBLISH. Without a response, the client would reconnect and send the
 * message again. The timer outlives a single wait, because a burst consists of many short waits.
 */
export class WaitingPings extends ConnectionTimer {
  /** From this time on, a client that is not being read gets PINGRESPs unasked: after half of its Keep Alive. */
  readonly #unaskedAt: number;

  constructor(connection: Connection) {
    super(connection);
    this.#unaskedAt = connection.context.turn.now + connection.keepAliveTimeoutMilliseconds / 3;
    this.#schedule();
  }

  onWheel(): void {
    const { connection } = this;
    const { input, context } = connection;
    const isHeld = (input.held & backPressureHolds) !== 0;
    const hasOverflowed = input.limiter?.hasOverflowed === true;
    if (connection.isOver || connection.leftover !== null || !(isHeld || hasOverflowed)) return input.stopPings();
    const count = input.partial === null || !isHeld ? 0 : removePingreqs(input.partial);
    if (input.partial?.length === 0) input.partial = null;
    const { packetsReceived } = context.statistics;
    packetsReceived[PacketType.pingreq] = (packetsReceived[PacketType.pingreq] as number) + count;
    // A PINGREQ may be anywhere in the unread input.
    const responses = Math.max(
      count,
      (hasOverflowed || !input.readsAhead) && context.turn.now >= this.#unaskedAt ? 1 : 0,
    );
    for (let sent = 0; sent < responses; sent++) sendPacket(connection, { type: "pingresp" });
    return this.#schedule();
  }

  /** Checks four times per Keep Alive. MQTT.js waits only half of that time for a PINGRESP. */
  #schedule(): void {
    const { input, keepAliveTimeoutMilliseconds } = this.connection;
    // A full backlog gets only unasked PINGRESPs, two per Keep Alive.
    const interval = keepAliveTimeoutMilliseconds / (input.limiter?.hasOverflowed === true ? 3 : 6);
    this.wakeIn(Math.min(interval, pingrespMillisecondsMax));
  }
}
