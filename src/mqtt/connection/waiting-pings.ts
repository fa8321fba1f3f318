// Keeps a publisher's Keep Alive working while its packets wait for a link, a shard or the store.
import type { WheelEntry } from "../../foundation/base/mod.ts";
import { removePingreqs } from "../../foundation/codec/mod.ts";
import { PacketType } from "../../foundation/protocol/mod.ts";
import type { Connection } from "./connection.ts";
import { pingrespMillisecondsMax } from "./input-limiter.ts";
import { sendPingresp } from "./send-packet.ts";
import { Hold } from "./state.ts";

/** The holds that back-pressure uses. `InputLimiter` covers rate limits. */
const backPressureHolds = Hold.publish | Hold.shards | Hold.store;

/** Call when back-pressure makes the client's packets wait. */
export function keepAliveWhileWaiting(connection: Connection): void {
  if (connection.keepAliveTimeoutMilliseconds > 0) connection.waitingPings ??= new WaitingPings(connection);
}

/**
 * Responds to the PINGREQs behind a waiting PUBLISH. Without a response, the client would reconnect and send the
 * message again. The timer outlives a single wait, because a burst consists of many short waits.
 */
export class WaitingPings implements WheelEntry {
  wheelNext: WheelEntry | null = null;
  wheelPrevious: WheelEntry | null = null;
  wheelSlot = -1;
  wheelDue = -1;
  readonly #connection: Connection;
  /** From this time on, a client that is not being read gets PINGRESPs unasked: after half of its Keep Alive. */
  readonly #unaskedAt: number;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#unaskedAt = connection.context.turn.now + connection.keepAliveTimeoutMilliseconds / 3;
    this.#schedule();
  }

  onWheel(): void {
    const connection = this.#connection;
    const { partial, held, context } = connection;
    if (connection.isOver || connection.leftover !== null || (held & backPressureHolds) === 0) return this.stop();
    const count = partial === null ? 0 : removePingreqs(partial);
    if (partial?.length === 0) connection.partial = null;
    const { packetsReceived } = context.statistics;
    packetsReceived[PacketType.pingreq] = (packetsReceived[PacketType.pingreq] as number) + count;
    // A PINGREQ may be anywhere in the unread input.
    const responses = Math.max(count, !connection.readsAhead && context.turn.now >= this.#unaskedAt ? 1 : 0);
    for (let sent = 0; sent < responses; sent++) sendPingresp(connection);
    return this.#schedule();
  }

  stop(): void {
    this.#connection.context.dependencies.loop.wheel.cancel(this);
    this.#connection.waitingPings = null;
  }

  /** Checks four times per Keep Alive. MQTT.js waits only half of that time for a PINGRESP. */
  #schedule(): void {
    const { context, keepAliveTimeoutMilliseconds } = this.#connection;
    const interval = Math.min(keepAliveTimeoutMilliseconds / 6, pingrespMillisecondsMax);
    context.dependencies.loop.wheel.schedule(this, context.turn.now + interval);
  }
}
