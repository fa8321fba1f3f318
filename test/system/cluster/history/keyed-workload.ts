// The checks "each key stays in order", for a consumer group and an ordered queue, and "only purged and superseded
// messages are erased". The crash tests and the cluster histories share them.
import type { ConfigSettings } from "../../../../src/foundation/config/mod.ts";
import {
  isFailure,
  noProperties,
  type Packet,
  ReasonCode,
  topicName,
} from "../../../../src/foundation/protocol/mod.ts";
import { Consumer } from "./stream-clients.ts";
import type { StoredNumber } from "./stream-judge.ts";

/** A message's key is the remainder of its number. */
const keys = 6;

/** The publisher stays at most this far ahead of the members, and of the last check. */
const backlogMax = 60;
const uncheckedMax = 1500;

/** The first delivery of one in this many messages is rejected. */
const rejectionInterval = 53;

const common = { filter: "device/#", ack_timeout_seconds: 86_400 };

/** The streams and the queue of the workload. */
export const keyedSettings: Required<Pick<ConfigSettings, "streams" | "queues">> = {
  streams: { keyed: common, latest: { ...common, max_messages_per_topic: 2, max_messages: 2 * keys } },
  queues: { ordered: { ...common, order_by: "topic", max_attempts: 1_000_000, retry_delay_seconds: 0 } },
};

/** The purge that a history may repeat at any time. */
export const keyedPurge = { name: "keyed", filter: "device/0" } as const;

/** Checks that a message arrives only after a member has finished the previous message of its key. */
class OrderJudge {
  readonly faults: string[] = [];
  readonly finished = new Set<number>();
  readonly #rejected = new Set<number>();
  #next = 0;

  /** The lowest number that is neither finished nor purgeable. */
  get next(): number {
    while (this.finished.has(this.#next) || this.#next % keys === 0) this.#next++;
    return this.#next;
  }

  delivered(member: string, number: number): void {
    if (number < keys || number % keys === 0 || this.finished.has(number - keys)) return;
    this.faults.push(`${member} got ${number} before ${number - keys} was finished`);
  }

  /** Returns the reason code for the PUBACK. */
  settle(number: number): ReasonCode {
    const fails = number % rejectionInterval === 1 && !this.#rejected.has(number);
    (fails ? this.#rejected : this.finished).add(number);
    return fails ? ReasonCode.unspecifiedError : ReasonCode.success;
  }
}

/** Holds each message for one round trip, in which the next message of its key must not reach any member. */
class Member extends Consumer {
  readonly #judge: OrderJudge;
  #held: { readonly number: number; readonly packetId: number }[] = [];

  constructor(name: string, filter: string, judge: OrderJudge, onChange: () => void) {
    super(name, { filter, qos: 1, isPersistent: false, receiveMaximum: 2, onChange });
    this.#judge = judge;
  }

  override onPacket(packet: Packet): void {
    for (const { number, packetId } of packet.type === "pingresp" ? this.#held.splice(0, 1) : []) {
      this.send({ type: "puback", packetId, reasonCode: this.#judge.settle(number), properties: noProperties });
    }
    super.onPacket(packet);
  }

  protected override receive({ number }: StoredNumber, packetId: number): void {
    this.#judge.delivered(this.name, number);
    this.#held.push({ number, packetId });
    this.ping();
  }

  protected override lost(): void {
    this.#held = [];
  }
}

/** Publishes one number at a time, and repeats it until it is acknowledged. */
class KeyedPublisher extends Consumer {
  acknowledged = 0;
  /** The numbers before this one have been sent. */
  sent = 0;
  #isWaiting = false;

  constructor(onChange: () => void) {
    super("keyed-publisher", { filter: "unused", qos: 0, isPersistent: false, receiveMaximum: 1, onChange });
  }

  publishBefore(end: number): void {
    if (!this.isSubscribed || this.#isWaiting || this.acknowledged >= Math.max(end, this.sent)) return;
    this.#isWaiting = true;
    this.sent = this.acknowledged + 1;
    const topic = topicName(`device/${this.acknowledged % keys}`);
    const payload = Buffer.from(`${this.acknowledged}`.padEnd(1500));
    this.send({
      type: "publish",
      topic,
      payload,
      qos: 1,
      packetId: 1,
      dup: false,
      retain: false,
      properties: noProperties,
    });
  }

  override onPacket(packet: Packet): void {
    const isAcknowledged = packet.type === "puback" && !isFailure(packet.reasonCode);
    if (isAcknowledged) [this.acknowledged, this.#isWaiting] = [this.acknowledged + 1, false];
    // A consumer disconnects after an unexpected packet.
    super.onPacket(isAcknowledged ? { type: "pingresp" } : packet);
  }

  protected override receive(): void {}

  protected override lost(): void {
    this.#isWaiting = false;
  }
}

/** Reads the history of a stream up to its marker. */
export class Replay extends Consumer {
  /** Null until the marker has arrived. */
  history: readonly StoredNumber[] | null = null;
  #received: StoredNumber[] = [];

  constructor(name: string, stream: string, onChange: () => void) {
    super(`${name}-${stream}`, {
      filter: `$stream/${stream}@earliest,marker`,
      qos: 0,
      isPersistent: false,
      receiveMaximum: 1,
      onChange,
    });
  }

  protected override receive(message: StoredNumber): void {
    if (message.topic.endsWith("@live")) this.history ??= [...this.#received];
    else this.#received.push(message);
  }

  protected override lost(): void {
    this.#received = [];
  }
}

/** A publisher, the members of a group and the workers of a queue. The caller keeps {@link clients} connected. */
export class KeyedWorkload {
  /** First the members, then the workers, then the publisher. */
  readonly clients: readonly Consumer[];
  readonly #judges = [new OrderJudge(), new OrderJudge()] as const;
  readonly #publisher: KeyedPublisher;
  readonly #onChange: () => void;
  #end = uncheckedMax;
  #purgedTo = 0;

  constructor(members: number, onChange: () => void) {
    this.#onChange = () => {
      this.#publisher.publishBefore(Math.min(this.#end, this.#finishedTo + backlogMax));
      onChange();
    };
    this.#publisher = new KeyedPublisher(this.#onChange);
    const pool = (name: string, filter: string, judge: OrderJudge): Member[] =>
      Array.from({ length: members }, (_, index) => new Member(`${name}-${index}`, filter, judge, this.#onChange));
    const [group, queue] = this.#judges;
    this.clients = [
      ...pool("member", "$share/g/$stream/keyed@earliest", group),
      ...pool("ordered", "$queue/ordered", queue),
      this.#publisher,
    ];
  }

  /** True if all published messages are acknowledged and finished. */
  get isDrained(): boolean {
    const { acknowledged, sent } = this.#publisher;
    return acknowledged >= Math.max(sent, this.#end) && this.#finishedTo >= acknowledged;
  }

  get progress(): string {
    const finished = this.#judges.map(({ next }) => next).join(" and ");
    return `the group and the queue have finished ${finished} of ${this.#publisher.sent}`;
  }

  /** Stops publishing after two more messages of each key. */
  drain(): void {
    this.#end = this.#publisher.sent + 2 * keys;
    this.#onChange();
  }

  resume(): void {
    this.#end += uncheckedMax;
    this.#onChange();
  }

  /** Call when {@link keyedPurge} has succeeded, if nothing was published since it began. */
  purged(): void {
    this.#purgedTo = this.#publisher.acknowledged;
  }

  /** Returns the readers for {@link faultsOf}. */
  replays(name: string): readonly [Replay, Replay] {
    return [new Replay(name, "keyed", this.#onChange), new Replay(name, "latest", this.#onChange)];
  }

  /** Call with complete replays of a drained workload. */
  faultsOf([whole, compacted]: readonly [Replay, Replay]): string[] {
    const faults = this.#judges.flatMap((judge) => judge.faults);
    const history = whole.history ?? [];
    const stored = new Set(history.map(({ number }) => number));
    for (let number = 0; number < this.#publisher.acknowledged; number++) {
      const isPurged = number % keys === 0 && number < this.#purgedTo;
      if (stored.has(number) === isPurged)
        faults.push(`${whole.name} ${isPurged ? "has the purged" : "lacks"} ${number}`);
    }
    const newest = [...Map.groupBy(history, ({ topic }) => topic).values()].flatMap((messages) => messages.slice(-2));
    const expected = history.filter((message) => newest.includes(message));
    const found = JSON.stringify(compacted.history);
    return found === JSON.stringify(expected) ? faults : [...faults, `${compacted.name} has ${found}`];
  }

  get #finishedTo(): number {
    return Math.min(...this.#judges.map(({ next }) => next));
  }
}
