// Decides when dead letters pause a flow. A pause keeps messages in the queue while the flow is misconfigured, but it
// stops the flow for all devices, so the bad messages of one device or one tenant cause it only when the
// alternative is to drop data.
import { qualified, tenantOf } from "../../../foundation/protocol/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import { topicFilterOf } from "../definition/stream-address.ts";

/** Consecutive dead letters that suggest a configuration error. */
const suspiciousLetters = 100;

/** The same number of dead letters from fewer devices may be the fault of those devices. */
const suspiciousDevices = 3;

/** A client that publishes on this many topics is a gateway for several devices. */
const gatewayTopics = 20;

/** A flow that has written nothing pauses after this many dead letters of any kind. */
const unprovenLetters = 5000;

/** A flow with a small queue still has room for this many dead letters. */
const keptLettersMin = 10_000;

/** Returns true if a flow that drops no rejected message must pause, so that its dead letters stay bounded. */
export function isOutOfRoom(
  { queue, dead_letters: deadLetters }: Pick<FlowDefinition, "queue" | "dead_letters">,
  { messages, bytes }: { readonly messages: number; readonly bytes: number },
): boolean {
  if (deadLetters.messages !== null || messages < keptLettersMin) return false;
  return messages >= queue.messages || bytes >= queue.bytes;
}

/** Counts dead letters up to {@link suspiciousLetters}, and limits the share of each origin. */
class Tally {
  readonly #shareMax: number;
  readonly #counts = new Map<string, number>();
  #total = 0;

  /** @param origins how many origins it takes to fill the tally */
  constructor(origins: number) {
    this.#shareMax = Math.ceil(suspiciousLetters / origins);
  }

  get isFull(): boolean {
    return this.#total >= suspiciousLetters;
  }

  add(origin: string): void {
    const count = this.#counts.get(origin) ?? 0;
    if (this.isFull || count >= this.#shareMax) return;
    this.#counts.set(origin, count + 1);
    this.#total++;
  }
}

/** The dead letters since the last write. */
class Streak {
  letters = 0;
  /** Dead letters of messages that no client has published. */
  ownLetters = 0;
  readonly senders = new Tally(suspiciousDevices);
  readonly topics = new Tally(suspiciousDevices);
  readonly manyTopics = new Tally(gatewayTopics);
  /** Only the dead letters that a missing field does not explain. */
  readonly rejectedSenders = new Tally(suspiciousDevices);
  readonly rejectedTopics = new Tally(suspiciousDevices);
}

/** Tracks the dead letters of a flow since its last write. */
export class PausePolicy {
  /** Null: automatic. */
  readonly #pauseAfter: number | null;
  readonly #hasOneTopic: boolean;
  #hasWritten = false;
  #streak = new Streak();

  constructor({ from, dead_letters: deadLetters }: Pick<FlowDefinition, "from" | "dead_letters">) {
    this.#pauseAfter = deadLetters.pause_after;
    this.#hasOneTopic = from.length === 1 && !/[+#]/.test(topicFilterOf(from[0] ?? ""));
  }

  get shouldPause(): boolean {
    const { letters, ownLetters, senders, topics, manyTopics, rejectedSenders, rejectedTopics } = this.#streak;
    if (this.#pauseAfter !== null) return letters >= this.#pauseAfter;
    // A device may use several topics, or a new client identifier for each connection.
    if (rejectedSenders.isFull && (this.#hasOneTopic || rejectedTopics.isFull)) return true;
    if (this.#hasWritten) return false;
    if (this.#hasOneTopic) return senders.isFull || ownLetters >= suspiciousLetters;
    return letters >= unprovenLetters && ((senders.isFull && topics.isFull) || manyTopics.isFull);
  }

  onDead({ topic, publisherId }: Publication, { lacksField = false }: { readonly lacksField?: boolean }): void {
    const streak = this.#streak;
    // A tenant controls its client identifiers and its topics, so all of them count as one.
    const tenant = tenantOf(topic.name);
    const place = tenant === undefined ? topic.name : qualified(tenant, "");
    const sender = tenant === undefined && publisherId !== "" ? publisherId : place;
    streak.letters++;
    if (tenant === undefined && publisherId === "") streak.ownLetters++;
    streak.senders.add(sender);
    streak.topics.add(place);
    streak.manyTopics.add(place);
    if (lacksField) return;
    streak.rejectedSenders.add(sender);
    streak.rejectedTopics.add(place);
  }

  /** Call after the dead letters of a batch in which a message was written. */
  onWritten(): void {
    this.#hasWritten = true;
    this.reset();
  }

  /** Call after the dead letters of a batch in which the sink took only parts of messages. */
  onPartlyWritten(): void {
    if (this.#pauseAfter === null) this.onWritten();
  }

  reset(): void {
    if (this.#streak.letters > 0) this.#streak = new Streak();
  }
}
