import { type ClientMeter, Rate } from "../../admission/mod.ts";
import { Limit } from "../../session/mod.ts";
import type { Connection } from "../connection.ts";
import { ConnectionTimer } from "../connection-timer.ts";

/** Parameters that differ between inbound and outbound traffic. */
export interface Direction {
  readonly messages: number;
  readonly bytes: number;
  readonly messageLimit: Limit;
  readonly byteLimit: Limit;
  readonly held: "clientsHeldIn" | "clientsHeldOut";
}

/** Traffic from the client. */
export const inbound: Direction = {
  messages: Rate.messagesIn,
  bytes: Rate.bytesIn,
  messageLimit: Limit.messageRate,
  byteLimit: Limit.byteRate,
  held: "clientsHeldIn",
};

/** Traffic to the client. */
export const outbound: Direction = {
  messages: Rate.messagesOut,
  bytes: Rate.bytesOut,
  messageLimit: Limit.messageRateOut,
  byteLimit: Limit.byteRateOut,
  held: "clientsHeldOut",
};

/** A wait is checked at least this often, because it gets shorter when other clients stop sending. */
const recheckMilliseconds = 500;

/**
 * Tracks whether one direction of a connection is throttled, and continues the connection when the wait is over.
 * Connections without rate limits have no limiter.
 */
export class RateLimiter extends ConnectionTimer {
  /** True while throttled. */
  isThrottled = false;
  protected readonly meter: ClientMeter;
  readonly #direction: Direction;
  /** Estimated end of the current wait, in monotonic milliseconds. */
  #until = 0;

  constructor(connection: Connection, meter: ClientMeter, direction: Direction) {
    super(connection);
    this.meter = meter;
    this.#direction = direction;
  }

  /** Remaining wait in milliseconds; at least 1 while throttled. */
  get throttleMilliseconds(): number {
    return this.isThrottled ? Math.max(1, this.#until - this.connection.context.turn.now) : 0;
  }

  /** Charges traffic to the client's limits. Negative amounts are a refund. */
  charge(messages: number, bytes: number): void {
    const { now } = this.connection.context.turn;
    if (messages !== 0) this.meter.take(this.#direction.messages, messages, now);
    this.meter.take(this.#direction.bytes, bytes, now);
  }

  /** Starts, continues or ends the throttling, according to what has been charged. Returns true while it lasts. */
  check(): boolean {
    const { statistics, turn } = this.connection.context;
    const { messages, bytes, messageLimit, byteLimit, held } = this.#direction;
    const forMessages = this.meter.waitMilliseconds(messages, turn.now);
    const wait = Math.max(forMessages, this.meter.waitMilliseconds(bytes, turn.now));
    if (wait === 0) {
      if (this.isThrottled) this.cancel();
      return false;
    }
    if (!this.isThrottled) {
      statistics.reached(forMessages > 0 ? messageLimit : byteLimit);
      statistics[held]++;
      this.isThrottled = true;
    }
    this.#until = turn.now + wait;
    this.wakeIn(Math.min(wait, recheckMilliseconds));
    return true;
  }

  /** Checks the wait again. Also called after the limits have changed. */
  onWheel(): void {
    if (!this.check()) this.connection.pumpLater();
  }

  /** Ends the throttling. */
  override cancel(): void {
    super.cancel();
    if (this.isThrottled) this.connection.context.statistics[this.#direction.held]--;
    this.isThrottled = false;
  }
}
