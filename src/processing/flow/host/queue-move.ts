// Moves the queue of an orphaned flow into the queue of another flow, in order of arrival. A queue can only be appended
// to, so the messages pass through a transfer queue:
//
//   merge   source + target -> transfer   the target is subscribed; ends when both are empty
//   return  transfer -> target            the transfer queue is subscribed; ends when it is empty
//
// Each message is added to one queue and removed from the other in the same commit. The transfer queue's name and
// subscriptions identify the move and its phase, so a move that a crash interrupted continues at the next start.
import { hash } from "node:crypto";
import { type Clock, nextTurn, pause } from "../../../foundation/base/mod.ts";
import type { TopicFilter } from "../../../foundation/protocol/mod.ts";
import type { LocalClient, LocalClientOptions, LocalSession } from "../../../mqtt/session/mod.ts";
import type { Streams } from "../../../mqtt/streams/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { mayHaveCursor } from "../definition/stream-address.ts";
import { unwrap, wrap } from "../retry-envelope.ts";
import { birthsPublisher, deletedTenantOf } from "../steps/decode-step.ts";
import { movedDeletionRecord, movedRecord } from "../windows/window-log.ts";
import { syntheticSubscription } from "./dead-letter-queue.ts";
import { deadLetterClientIdsOf } from "./dead-letters.ts";
import { appendRecord, birthsClientIdOf } from "./stored-births.ts";
import { windowsClientIdOf } from "./stored-windows.ts";
import { positionMove } from "./stream-positions.ts";

/** The names of the flows in a move. */
export interface MoveNames {
  readonly from: string;
  readonly to: string;
  /** True if both flows have had the same filters for a while, so that equal messages are duplicates for certain. */
  readonly hasOverlap?: boolean;
}

/** Dependencies of a {@link QueueMove}. */
export interface QueueMoveDependencies {
  readonly openClient: (options: LocalClientOptions) => LocalClient;
  readonly sessions: ReadonlyMap<string, LocalSession>;
  /** See `FlowsDependencies.streams`. */
  readonly streams?: () => Promise<Streams | null>;
  /** Converts a monotonic timestamp to milliseconds since 1970. */
  readonly wallTimeOf: (timestamp: number) => number;
  readonly clock: Clock;
}

/** The part of each queue that is in memory. */
const window = { windowMessages: 2048, windowBytes: 4_000_000 };

const unlimited = { queuedMessagesMax: Infinity, storedMessagesMax: 0, queuedBytesMax: Infinity };

/** The wait for a read from the store, or for the target flow to close. */
const pollMilliseconds = 2;

/** How many recent source messages are compared with the target's messages. */
const comparedMax = 32_768;

/** Returns the move that a session is the transfer queue of, or null. Flow names cannot contain a slash. */
export function moveOf(clientId: string): MoveNames | null {
  const [, to, from] = /^\$flow\/([^/]+)\/from\/([^/]+)$/.exec(clientId) ?? [];
  return from === undefined || to === undefined ? null : { from, to };
}

/** One move. Neither flow may open its queue until {@link run} has settled. */
export class QueueMove {
  readonly names: MoveNames;
  /** Messages that both queues held, and that were kept once. */
  duplicates = 0;
  readonly #dependencies: QueueMoveDependencies;
  readonly #clients: LocalClient[] = [];
  readonly #transfer: LocalClient;
  /** Number of recent source messages by fingerprint, oldest first. */
  readonly #recent = new Map<string, number>();
  /** Arrival time of the target's first message. */
  #targetStart: number | null = null;
  /** See {@link MoveNames.hasOverlap}. It is stored as the only record of the transfer queue. */
  readonly #hasOverlap: boolean;
  #isStopped = false;

  constructor(names: MoveNames, dependencies: QueueMoveDependencies) {
    this.names = names;
    this.#dependencies = dependencies;
    const refusesWhenFull = dependencies.sessions.get(`$flow/${names.to}`)?.refusesWhenFull ?? true;
    this.#transfer = this.#open(`$flow/${names.to}/from/${names.from}`, refusesWhenFull);
    if (names.hasOverlap === true) this.#transfer.replaceRecords([{ kind: "flow", value: '{"hasOverlap":true}' }]);
    this.#hasOverlap = this.transfer.records.length > 0;
  }

  /** The transfer queue, whose messages belong to the target flow. */
  get transfer(): LocalSession {
    return this.#transfer.session;
  }

  /** Resolves when everything that the move has done so far is committed. */
  committed(): Promise<void> {
    return this.#transfer.committed();
  }

  /** Resolves to true when the move is complete, or to false if it was stopped. */
  async run(): Promise<boolean> {
    const { from, to } = this.names;
    const { sessions, clock } = this.#dependencies;
    const isInUse = (name: string): boolean => sessions.get(`$flow/${name}`)?.online === true;
    while (!this.#isStopped && (isInUse(from) || isInUse(to))) await pause(clock, pollMilliseconds);
    if (this.#isStopped) return false;
    const transfer = this.#transfer;
    const target = this.#open(`$flow/${to}`);
    if (this.transfer.subscriptions.size === 0) {
      const letters = this.#openDeadLetters();
      const source = this.#open(`$flow/${from}`);
      if (!(await this.#movePositions(source, target))) return false;
      const logs = sessions.has(windowsClientIdOf(from))
        ? [from, to].map((name) => this.#open(windowsClientIdOf(name)))
        : [];
      // The deletion of a tenant must follow all moved windows in the target's log.
      const merge = (): number => ((logs[0]?.session.load ?? 0) > 0 ? 0 : this.#merge(source, target, logs[1]));
      const moveLetters = (): number => letters.reduce((sum, pair) => sum + append(...pair), 0);
      const step = (): number => moveLetters() + this.#moveWindows(logs) + merge();
      const emptied = [...letters.map(([queue]) => queue), source, ...logs.slice(0, 1)];
      const hasMerged = await this.#drain([...emptied, target], step, () => {
        handOverSubscriptions(target, transfer);
        for (const queue of emptied) queue.deleteSession();
        if (sessions.has(birthsClientIdOf(from))) this.#open(birthsClientIdOf(from)).deleteSession();
      });
      if (!hasMerged) return false;
    }
    const step = (): number => append(transfer, target);
    return this.#drain([transfer], step, () => {
      handOverSubscriptions(transfer, target);
      transfer.deleteSession();
      this.stop();
    });
  }

  /** Opens each dead-letter queue that the source has, together with that queue of the target. */
  #openDeadLetters(): (readonly [source: LocalClient, target: LocalClient])[] {
    const [rejected, evicted] = deadLetterClientIdsOf(this.names.from);
    const [targetRejected, targetEvicted] = deadLetterClientIdsOf(this.names.to);
    const pair = [this.#open(rejected), this.#open(targetRejected)] as const;
    return this.#dependencies.sessions.has(evicted) ? [pair, [this.#open(evicted), this.#open(targetEvicted)]] : [pair];
  }

  /** Also unsubscribes the source. Resolves to false if the move was stopped. */
  async #movePositions(source: LocalClient, target: LocalClient): Promise<boolean> {
    const { streams, clock } = this.#dependencies;
    const prepare = async (): Promise<() => void> => positionMove((await streams?.()) ?? null, source, target);
    let move = source.session.subscriptions.size === 0 ? (): void => {} : null;
    while (move === null && !this.#isStopped)
      // The store may be failing.
      move = await prepare().catch(() => pause(clock, 1000).then(() => null));
    if (this.#isStopped) return false;
    move?.();
    source.subscribe([]);
    return true;
  }

  /** Releases the queues. An incomplete move continues at the next start. */
  stop(): void {
    this.#isStopped = true;
    for (const client of this.#clients) client.close();
  }

  /**
   * Repeats `step`, which returns the number of moved messages, until the queues are empty. Calls `onEmpty` before
   * another message can arrive. Resolves to false if the move was stopped.
   */
  async #drain(queues: readonly LocalClient[], step: () => number, onEmpty: () => void): Promise<boolean> {
    for (const queue of queues) queue.pumpLater();
    while (!this.#isStopped) {
      const moved = step();
      const isEmpty = queues.every(({ session }) => session.load === 0);
      if (isEmpty) onEmpty();
      // Waiting for each commit bounds the memory of uncommitted messages.
      await this.committed();
      if (isEmpty) return true;
      await (moved > 0 ? nextTurn() : pause(this.#dependencies.clock, pollMilliseconds));
    }
    return false;
  }

  /** Appends the records in memory to the target's log. The target merges the windows when it starts. */
  #moveWindows([source, target]: readonly LocalClient[]): number {
    if (source === undefined || target === undefined) return 0;
    const { taken } = source;
    for (let index = 0; index < taken; index++) {
      const record = movedRecord(this.names.from, source.message(index)?.payload.toString() ?? "[]");
      appendRecord(target.session, record, this.#dependencies.clock.now(), "windows");
    }
    source.acknowledge(taken);
    return taken;
  }

  /** Appends the messages in memory to the transfer queue, oldest first. Returns their number. */
  #merge(source: LocalClient, target: LocalClient, targetLog: LocalClient | undefined): number {
    const subscription = syntheticSubscription(this.transfer);
    let [fromSource, fromTarget] = [0, 0];
    for (;;) {
      const [older, newer] = [source.message(fromSource), target.message(fromTarget)];
      // The next message of a queue is still being read from the store.
      if ((older === null && hasMore(source, fromSource)) || (newer === null && hasMore(target, fromTarget))) break;
      const tenant = older === null ? null : deletedTenantOf(older);
      if (tenant !== null) {
        // In the target's queue, the marker would also delete the windows of a later tenant with the same name.
        const record = movedDeletionRecord(this.names.from, tenant);
        if (targetLog !== undefined) appendRecord(targetLog.session, record, this.#dependencies.clock.now(), "windows");
        fromSource++;
      } else if (older !== null && (newer === null || this.#timeOf(older) <= this.#timeOf(newer))) {
        if (newer !== null && this.#pairOrRemember(older, newer)) fromTarget++;
        this.transfer.takeOver(withId(older, source.numberOf(fromSource++)), subscription);
      } else if (newer === null) {
        break;
      } else {
        const id = target.numberOf(fromTarget++);
        if (this.#isDuplicate(newer, older === null)) this.duplicates++;
        else this.transfer.takeOver(withId(newer, id), subscription);
      }
    }
    source.acknowledge(fromSource);
    target.acknowledge(fromTarget);
    return fromSource + fromTarget;
  }

  /** Returns true if both are one message. The pair then leaves in one commit, because a restart forgets `#recent`. */
  #pairOrRemember(older: Publication, newer: Publication): boolean {
    const key = this.#fingerprintOf(older);
    const isPair =
      this.#hasOverlap && this.#timeOf(older) === this.#timeOf(newer) && key === this.#fingerprintOf(newer);
    if (isPair) this.duplicates++;
    else this.#remember(key);
    return isPair;
  }

  #remember(key: string): void {
    this.#recent.set(key, (this.#recent.get(key) ?? 0) + 1);
    if (this.#recent.size < 2 * comparedMax) return;
    for (const old of [...this.#recent.keys()].slice(0, comparedMax)) this.#recent.delete(old);
  }

  /** True if a message of the target is also in the source. Each source message matches once. */
  #isDuplicate(publication: Publication, isSourceEmpty: boolean): boolean {
    const time = this.#timeOf(publication);
    this.#targetStart ??= time;
    // If one queue ends in the millisecond in which the other starts, equal messages may have been published twice.
    const isUncertain = !this.#hasOverlap && isSourceEmpty && time === this.#targetStart;
    if (this.#recent.size === 0 || isUncertain) return false;
    const key = this.#fingerprintOf(publication);
    const count = this.#recent.get(key) ?? 0;
    if (count > 1) this.#recent.set(key, count - 1);
    else this.#recent.delete(key);
    return count > 0;
  }

  #fingerprintOf(publication: Publication): string {
    const { topic, publisherId, payload, bytes, propertiesStart, propertiesEnd } = publication;
    const properties = bytes.toString("base64", propertiesStart, propertiesEnd);
    const head = JSON.stringify([this.#timeOf(publication), topic.name, publisherId, properties]);
    return hash("sha256", Buffer.concat([Buffer.from(head), payload]), "base64");
  }

  /** The arrival time in whole milliseconds, as the store keeps it. */
  #timeOf({ receivedAt }: Publication): number {
    return Math.floor(this.#dependencies.wallTimeOf(receivedAt));
  }

  /** Opens a queue without changing its limits. */
  #open(clientId: string, refuses?: boolean): LocalClient {
    const { sessions, openClient } = this.#dependencies;
    const { queueLimits = unlimited, refusesWhenFull = false } = sessions.get(clientId) ?? {};
    const options = { clientId, queueLimits, refusesWhenFull: refuses ?? refusesWhenFull, ...window };
    const client = openClient({ ...options, receive: () => {} });
    this.#clients.push(client);
    return client;
  }
}

function hasMore({ session }: LocalClient, taken: number): boolean {
  return session.load > taken;
}

/** Appends the messages that one queue has in memory to another queue. Returns their number. */
function append(from: LocalClient, to: LocalClient): number {
  const subscription = syntheticSubscription(to.session);
  let count = 0;
  for (let message = from.message(0); message !== null; message = from.message(++count)) {
    to.session.takeOver(message, subscription);
  }
  from.acknowledge(count);
  return count;
}

/** Subscribes first, so that other shards never stop forwarding. Positions in streams stay with the target. */
function handOverSubscriptions(from: LocalClient, to: LocalClient): void {
  const filters = filtersOf(from);
  to.subscribe([...filtersOf(to), ...filters.filter((filter) => !mayHaveCursor(filter))]);
  from.subscribe(filters.filter(mayHaveCursor));
}

function filtersOf({ session }: LocalClient): TopicFilter[] {
  return Array.from(session.subscriptions, ({ node }) => node.filter);
}

/** The sink may already have the message without having confirmed it, so the message must keep its id. */
function withId(publication: Publication, id: number): Publication {
  if (publication.publisherId === birthsPublisher || unwrap(publication) !== null) return publication;
  const envelope = wrap(publication, { id, modules: 0 });
  envelope.messageExpiryInterval = publication.messageExpiryInterval;
  return envelope;
}
