// Everything that clients and the `dropped` hook observed in one history. Times are simulated milliseconds, and no two
// events have the same time. The time of an event that never happened is `Infinity`.
import {
  type ConnectStep,
  type Content,
  legacyClient,
  type Setup,
  type StoreState,
  type SubscribeStep,
} from "./history.ts";

export interface Period {
  readonly from: number;
  to: number;
}

export interface Connection {
  readonly options: ConnectStep;
  readonly openedAt: number;
  acceptedAt: number;
  sessionPresent: boolean;
  /** When the client began or noticed the end. The broker may notice it later; see also {@link earliestEnd}. */
  leftAt: number;
  end: "disconnect" | "close" | "reset" | "takeover" | "restart" | "crash" | "closed by broker" | null;
  /** The periods in which the client did not acknowledge immediately. */
  readonly slow: Period[];
}

export interface Message extends Content {
  readonly id: number;
  readonly connection: Connection;
  readonly isWill: boolean;
  /** For a will, the end of its connection. */
  sentAt: number;
  /** When the message was last repeated on a later connection; null if never. */
  resentAt: number | null;
  /** When the message was first repeated; absent if never. */
  firstResentAt?: number;
  acknowledgedAt: number;
  refusedAt: number;
}

/** A SUBSCRIBE, or with `options` null an UNSUBSCRIBE. */
export interface SubscriptionChange {
  readonly connection: Connection;
  readonly filter: string;
  readonly options: SubscribeStep | null;
  readonly sentAt: number;
  acknowledgedAt: number;
  isRefused: boolean;
}

/** A PUBLISH from the broker. */
export interface Delivery {
  readonly connection: Connection;
  /** Null for an empty payload, which identifies no message. */
  readonly message: Message | null;
  readonly topic: string;
  readonly group: string | null;
  readonly qos: number;
  /** 0 at QoS 0. */
  readonly packetId: number;
  readonly dup: boolean;
  /** True for a retained message that is sent because of a SUBSCRIBE. */
  readonly retain: boolean;
  /** The flag in the packet, which Retain As Published sets on live messages too. */
  readonly hasRetainFlag: boolean;
  readonly identifiers: readonly number[];
  /** True if the client recognizes a QoS 2 duplicate by its packet identifier. */
  readonly isRecognized: boolean;
  readonly at: number;
  acknowledgedAt: number;
}

/** A delivery whose payload names its message. */
export type Identified = Delivery & { readonly message: Message };

export interface Drop {
  readonly client: string | null;
  readonly reason: string;
  readonly count: number;
  /** Null if the broker only reported a count. */
  readonly message: Message | null;
  readonly at: number;
}

/** A broken promise. `rule` stays the same while a history is shrunk. */
export interface Violation {
  readonly rule: string;
  readonly detail: string;
}

export class Trace {
  readonly setup: Setup;
  /** A restart can change the number of shards. */
  shardsMax = 1;
  readonly connections: Connection[] = [];
  readonly messages: Message[] = [];
  readonly changes: SubscriptionChange[] = [];
  readonly deliveries: Delivery[] = [];
  readonly drops: Drop[] = [];
  readonly outages: (Period & { readonly kind: "restart" | "crash" | StoreState })[] = [];
  /** The times at which the broker had finished with all earlier input. */
  readonly settled: number[] = [];
  /** The times at which the broker has started with another number of shards. */
  readonly resized: number[] = [];
  /** The violations that need no reference broker to be seen. */
  readonly violations: Violation[] = [];
  readonly log: string[] = [];
  /** The exception that the checks must not use, to prove that a history needs it; see `exceptions.ts`. */
  suspended: string | null = null;
  readonly #clock: () => number;
  #last = 0;

  constructor(setup: Setup, clock: () => number) {
    this.setup = setup;
    this.#clock = clock;
  }

  /** Logs an event, and returns its time. */
  record(text: string): number {
    this.#last = Math.max(this.#clock(), this.#last + 2 ** -12);
    this.log.push(`${Math.floor(this.#last)} ${text}`);
    return this.#last;
  }

  /** Returns the message that a payload names, or null. */
  messageOf(payload: Uint8Array): Message | null {
    return this.messages[Number.parseInt(Buffer.from(payload).toString(), 10)] ?? null;
  }

  settledAfter(time: number): number {
    return this.settled.find((at) => at >= time) ?? Infinity;
  }

  settledBefore(time: number): number {
    return this.settled.findLast((at) => at <= time) ?? 0;
  }

  /** Returns true if the broker may have refused a message that this 3.1.1 connection sent before `time`. */
  mayBePaused(connection: Connection, time: number, topic: string | null = null): boolean {
    if (connection.options.client !== legacyClient) return false;
    const { openedAt, leftAt } = connection;
    const reasons = ["store_refused", "queue_full"];
    const refusals = this.drops.filter(
      ({ client, reason, at }) =>
        client === null && reasons.includes(reason) && at > openedAt && at < this.settledAfter(leftAt),
    );
    return this.messages.some(
      (message) =>
        message.connection.options.client === legacyClient &&
        (message.connection === connection || (message.resentAt ?? 0) > openedAt) &&
        message.qos > 0 &&
        message.topic === (topic ?? message.topic) &&
        message.sentAt < time &&
        message.acknowledgedAt > leftAt &&
        (refusals.some((drop) => (drop.message ?? message) === message && drop.at > message.sentAt) ||
          // The store can refuse the packet identifier before the message is routed, which is no drop.
          (message.qos === 2 && connection.options.expirySeconds > 0 && this.had(storeFaults, message.sentAt, leftAt))),
    );
  }

  /** Returns true if an outage of one of these kinds overlaps the period. */
  had(kinds: readonly Trace["outages"][number]["kind"][], from: number, to: number): boolean {
    return this.outages.some((outage) => outage.from <= to && outage.to >= from && kinds.includes(outage.kind));
  }
}

/** The broker checks the size of its store, and retries a failed write, once a second. */
export const storeCheckMilliseconds = 1200;

/** The outages that end the process. */
export const stops = ["restart", "crash"] as const;

/** The outages in which the store takes no new data. */
export const storeFaults = ["full", "failing"] as const;

/**
 * Returns the earliest time at which the connection may have ended. A close by the broker needs two passes to reach the
 * client. If a timer causes the close, the simulated clock first completes its step of up to 200 ms.
 */
export function earliestEnd({ end, leftAt }: Connection): number {
  return end === "closed by broker" ? Math.floor(leftAt) - 202 : leftAt;
}

/** Returns true if the client was connected and acknowledged immediately during the whole period. */
export function isResponsive({ acceptedAt, leftAt, slow }: Connection, from: number, to: number): boolean {
  return acceptedAt <= from && leftAt > to && !slow.some((period) => period.from <= to && period.to >= from);
}

export function overlaps(one: Period, other: Period): boolean {
  return one.from <= other.to && other.from <= one.to;
}

/** Names a message in a violation. */
export function nameOf({ id, isWill, topic, qos, connection }: Message): string {
  return `${isWill ? "will " : ""}m${id} (${topic}, QoS ${qos}, from ${connection.options.client})`;
}
