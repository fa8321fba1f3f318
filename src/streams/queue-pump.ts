import type { Timer } from "../base/mod.ts";
import { localName, tenantField, type TopicFilter } from "../protocol/mod.ts";
import { dropMessage, DropReason, type DropReports } from "../session/mod.ts";
import type { AvailableMessage, Publication, QueueDefinition, QueueNotice, QueuePage, Release } from "../store/mod.ts";
import { DelayedNotices } from "./delayed-notices.ts";
import type { KnownDestination } from "./destinations.ts";
import { FilterGroups } from "./filter-groups.ts";
import type { GroupWindow } from "./group-window.ts";
import { QueueExpiry } from "./queue-expiry.ts";
import { QueueRivals } from "./queue-rivals.ts";
import { type QueueOutput, QueueWorker } from "./queue-worker.ts";
import { retryDelay } from "./retry-delay.ts";
import type { StreamAccess } from "./stream-access.ts";

/** Maximum messages per search. */
const pageMessages = 256;

/** Maximum searches per round. Each has another filter, and all share one claim. */
const searchesMax = 32;

/** With more notices waiting for a round to end, the whole queue is searched instead. */
const noticesMax = 100_000;

/** The minimum time for which a failed message is kept from the worker that failed. */
const backoffMilliseconds = 250;

/** Stands for the worker of a failed attempt in another slot. */
const unknownWorker = "?";

/** The head start that the slot with the last claim gives its rivals, so that they take turns at a low rate. */
const yieldMilliseconds = 5;

/** The largest difference between the clocks of two nodes: each may be 30 seconds off when it joins. */
const skewMilliseconds = 60_000;

/** Dependencies of a {@link QueuePump}. */
export interface PumpDependencies extends DropReports {
  readonly access: StreamAccess;
  /** Calls `step` at the end of each turn until it returns true. */
  readonly atTurnEnd: (step: () => boolean) => void;
  /** Returns a string that no other worker has. */
  readonly newKey: () => string;
  /** Present if the queue is the window of a consumer group. */
  readonly window?: GroupWindow | undefined;
}

/** The outcomes of one turn. */
interface Settled {
  readonly acknowledged: number[];
  readonly expired: number[];
  readonly released: Release[];
  /** Acknowledged after their timeout. */
  readonly late: number[];
  /** Only in a consumer group: erased or expired in the stream. */
  obsolete?: number[];
}

/** A read for the workers that have one filter. */
interface Search {
  readonly filter: TopicFilter | null;
  readonly from: number;
  readonly limit: number;
  /** The offsets to revisit; null to read all offsets. */
  readonly only: readonly number[] | null;
}

interface Candidate extends AvailableMessage {
  readonly publication: Publication;
  /** The workers that may have the message now. */
  readonly workers: readonly QueueWorker[];
  readonly isSuspect: boolean;
}

/**
 * Moves messages from one queue to this shard's workers. Each round searches for available messages that the workers
 * may receive, claims them, and sends those that the store has granted. Other shards may have been faster.
 *
 * A worker passes each offset once. Notices from the store name the messages that become available later, and wake
 * only the workers whose filters match. See docs/internals/queues.md.
 *
 * A message is a *suspect* if its worker has disconnected and it has only one attempt left. A worker holds one suspect
 * at a time. Otherwise a job that crashes its workers would turn all jobs that are sent with it into dead letters.
 */
export class QueuePump {
  readonly workers: Set<QueueWorker> = new Set();
  readonly expiry: QueueExpiry;
  readonly #queue: KnownDestination;
  readonly #dependencies: PumpDependencies;
  readonly #access: StreamAccess;
  readonly #rivals: QueueRivals;
  /** The workers for which the running claim was made. */
  readonly #claimants = new Set<QueueWorker>();
  readonly #byFilter = new FilterGroups<QueueWorker>();
  /** The workers that may have both room and a message, in the order of their next searches. */
  readonly #active = new Set<QueueWorker>();
  /** The workers for which another search would find nothing, until the queue or the worker changes. */
  readonly #stalled = new Set<QueueWorker>();
  /** The workers for which their connections have reserved room. */
  readonly #expecting = new Set<QueueWorker>();
  /** The messages that wait for their retry delay, and for another worker than the one that failed. */
  readonly #delayed: DelayedNotices;
  readonly #reserved: DelayedNotices;
  /** These three change the cursors between rounds, because the result of a running search may be older. */
  #notices: QueueNotice[] = [];
  #unnoticed: "nothing" | "appends" | "anything" = "nothing";
  readonly #rewinds = new Map<QueueWorker, number>();
  #counter = 0;
  #isRunning = false;
  #isFindingLapsed = false;
  #hasRequestedIndex = false;
  /** Incremented by each change that can end a stall. */
  #wakes = 0;
  /** True if the last search reached the end of the queue. */
  #isDrained = true;
  /** True if no worker could have any message of the last search, although it was not at the end. */
  #foundNothing = false;
  #rivalWorkers = 0;
  #settled: Settled | null = null;
  /** The offsets whose corrupt copies have been logged. */
  readonly #corrupt = new Set<number>();
  #timer: Timer | null = null;
  #timerDue = Infinity;

  constructor(queue: KnownDestination, dependencies: PumpDependencies) {
    this.#queue = queue;
    this.#dependencies = dependencies;
    this.#access = dependencies.access;
    this.#rivals = new QueueRivals(queue, dependencies.access);
    this.#delayed = new DelayedNotices(this.#access.loop, (notices) => this.#notice(notices));
    this.#reserved = new DelayedNotices(this.#access.loop, (notices) => this.#notice(notices));
    this.expiry = new QueueExpiry(queue, this.#access, {
      decode: (message) => this.#decode(message),
      flush: () => this.#recordSettled(),
    });
  }

  /** Adds a worker. It starts with its first `wake`. @param sibling another worker of the same connection */
  open(clientId: string, output: QueueOutput, sibling: QueueWorker | null = null): QueueWorker {
    const worker = new QueueWorker(this, { clientId, key: sibling?.key ?? this.#dependencies.newKey() }, output);
    this.workers.add(worker);
    this.#byFilter.add(output.filter, worker);
    worker.cursor.to = this.#queue.status.next;
    if (output.filter !== null && !this.#hasRequestedIndex) this.#requestIndex(output.filter);
    this.#dependencies.window?.changed();
    this.#announceLater();
    return worker;
  }

  remove(worker: QueueWorker): void {
    for (const set of [this.workers, this.#active, this.#stalled, this.#rewinds]) set.delete(worker);
    this.#byFilter.delete(worker.output.filter, worker);
    // At shutdown, the journal closes before the turn ends.
    this.#recordSettled();
    this.#announceLater();
    this.#reserved.flush();
  }

  /** Monotonic milliseconds. */
  now(): number {
    return this.#access.loop.now();
  }

  /** See {@link QueueWorker.expectsMessage}. */
  isServing(worker: QueueWorker): boolean {
    if (!this.#isRunning || this.#queue.status.queue?.messages === 0) return false;
    const isServed = this.#claimants.has(worker) || (!this.#stalled.has(worker) && !worker.cursor.isEmpty);
    if (isServed) this.#expecting.add(worker);
    return isServed;
  }

  /** Call with each new status of the queue. */
  changed(): void {
    const { notices } = this.#queue.status;
    if (notices === undefined) this.#unnoticed = "anything";
    else if (!notices.includesAppends && this.#unnoticed === "nothing") this.#unnoticed = "appends";
    if (this.#rivals.workers !== this.#rivalWorkers) this.#reserved.flush();
    this.#rivalWorkers = this.#rivals.workers;
    for (const worker of this.#stalled) this.#activate(worker);
    this.#notice(notices?.items ?? []);
  }

  /** Makes a worker search again from an offset on, unless the offset is Infinity. */
  rewind(worker: QueueWorker, offset: number): void {
    if (offset === Infinity || !this.workers.has(worker)) return;
    this.#rewinds.set(worker, Math.min(offset, this.#rewinds.get(worker) ?? Infinity));
    this.#start();
  }

  /** Finds the messages that have no notice: their claims have lapsed, or the access rules now allow them. */
  recheck(): void {
    let held = 0;
    for (const worker of this.workers) {
      held += worker.held.size;
      this.rewind(worker, worker.skippedDenied);
      worker.skippedDenied = Infinity;
      this.wake(worker);
    }
    if (this.workers.size > 0 && held < (this.#queue.status.queue?.inflight ?? 0)) void this.#findLapsed();
  }

  wake(worker: QueueWorker): void {
    if (worker.cursor.isEmpty || !this.workers.has(worker)) return;
    this.#activate(worker);
    this.#start();
  }

  #activate(worker: QueueWorker): void {
    this.#stalled.delete(worker);
    this.#active.add(worker);
  }

  #notice(notices: Iterable<QueueNotice>): void {
    if (this.workers.size === 0) return;
    if (this.#notices.length > noticesMax) this.#unnoticed = "anything";
    else for (const notice of notices) this.#notices.push(notice);
    this.#start();
  }

  #start(): void {
    this.#wakes++;
    if (this.#isRunning || this.workers.size === 0) return;
    this.#isRunning = true;
    // All acknowledgements of this turn free their room before the round starts.
    this.#dependencies.atTurnEnd(() => {
      void this.#run();
      return true;
    });
  }

  acknowledge(offset: number): void {
    this.#toSettle().acknowledged.push(offset);
  }

  /** Acknowledges a message that was returned to the queue, and may have become a dead letter since. */
  acknowledgeLate(offset: number): void {
    this.acknowledge(offset);
    this.#toSettle().late.push(offset);
  }

  release(release: Release): void {
    this.#toSettle().released.push(release);
  }

  stop(): void {
    this.#timer?.cancel();
    this.workers.clear();
    this.#delayed.flush();
    this.#reserved.flush();
  }

  /** Until a filtered search has built the index, a new message has no notice and wakes all workers. */
  #requestIndex(filter: TopicFilter): void {
    this.#hasRequestedIndex = true;
    this.#search({ filter, from: 0, limit: 1 }, []).catch((error: unknown) => this.#access.retryLater(error, () => {}));
  }

  async #findLapsed(): Promise<void> {
    if (this.#isFindingLapsed) return;
    this.#isFindingLapsed = true;
    try {
      for (let from = 0; from < Infinity;) {
        const page = await this.#search({ filter: null, from, limit: pageMessages }, "lapsed");
        const found = page?.messages ?? [];
        this.#notice(found.map(({ offset, message }) => [offset, message && this.#access.decode(message).topic.name]));
        from = page?.isLast === false ? page.to : Infinity;
      }
    } catch (error) {
      this.#access.retryLater(error, () => {});
    }
    this.#isFindingLapsed = false;
  }

  async #run(): Promise<void> {
    try {
      for (let searches = this.#nextSearches(); searches.length > 0; searches = this.#nextSearches()) {
        await this.#round(searches);
        this.#endRound();
      }
    } catch (error) {
      this.#unnoticed = "anything";
      this.#access.retryLater(error, () => this.#start());
    }
    this.#isRunning = false;
    this.#endRound();
  }

  #endRound(): void {
    const expecting = [...this.#expecting];
    this.#claimants.clear();
    this.#expecting.clear();
    for (const { output } of expecting) output.onRoundEnd?.();
  }

  #announceLater(): void {
    this.#dependencies.atTurnEnd(() => {
      this.#rivals.announce(this.workers.size, this.#byFilter);
      return true;
    });
  }

  #updateCursors(): void {
    for (const worker of this.#unnoticed === "nothing" ? [] : this.workers) {
      if (this.#unnoticed === "anything") worker.cursor.rewind(0);
      worker.cursor.to = Math.max(worker.cursor.to, this.#queue.status.next);
      this.#activate(worker);
    }
    for (const [worker, offset] of this.#rewinds) {
      worker.cursor.rewind(offset);
      this.#activate(worker);
    }
    for (const [offset, topic] of this.#notices) {
      // A search can be ahead of the status. The notice for such a message is still to come.
      if (offset >= this.#queue.status.next) continue;
      for (const worker of topic === null ? this.workers : this.#byFilter.matching(topic)) {
        worker.cursor.add(offset);
        this.#activate(worker);
      }
    }
    this.#unnoticed = "nothing";
    this.#rewinds.clear();
    this.#notices = [];
  }

  /** Returns no search if no worker can get a message. */
  #nextSearches(): Search[] {
    if (this.#access.isStopped || this.workers.size === 0) return [];
    this.#updateCursors();
    const { next, queue } = this.#queue.status;
    const leads = new Map<TopicFilter | null, QueueWorker>();
    for (const worker of this.#active) {
      if (leads.has(worker.output.filter)) continue;
      this.#active.delete(worker);
      if (queue?.messages === 0) worker.cursor.skipTo(next);
      if (!worker.cursor.isEmpty && worker.output.room() > 0) leads.set(worker.output.filter, worker);
      if (leads.size === searchesMax) break;
    }
    const slots = this.#rivals.slots + 1;
    return Array.from(leads, ([filter, lead]) => {
      this.#active.add(lead);
      const room = [...this.#byFilter.membersOf(filter)].reduce((sum, { output }) => sum + output.room(), 0);
      // The spare candidates replace those that other shards claim first.
      const wanted = this.#foundNothing ? pageMessages : room * slots + 32;
      const limit = Math.min(wanted, Math.ceil(pageMessages / leads.size));
      const only = [...lead.cursor.revisits].toSorted((one, other) => one - other).slice(0, limit);
      return { filter, from: only[0] ?? lead.cursor.from, limit, only: only.length > 0 ? only : null };
    });
  }

  async #round(searches: readonly Search[]): Promise<void> {
    const access = this.#access;
    if (this.#rivals.slots > 0 && this.#isDrained && this.#queue.status.queue?.lastClaimant === access.slot) {
      await new Promise<void>((resolve) => void access.loop.after(yieldMilliseconds, resolve));
    }
    const wakes = this.#wakes;
    const pages = await Promise.all(searches.map((search) => this.#search(search, search.only)));
    const found = new Map<number, Candidate>();
    for (const [at, search] of searches.entries()) {
      const page = pages[at] ?? null;
      if (page === null || access.isStopped) return this.stop();
      for (const candidate of this.#examine(page, search, wakes)) found.set(candidate.offset, candidate);
    }
    this.#isDrained = pages.every((page) => page?.isLast);
    this.#foundNothing = found.size === 0 && !this.#isDrained;
    return this.#claim([...found.values()].toSorted((one, other) => one.offset - other.offset));
  }

  async #claim(candidates: readonly Candidate[]): Promise<void> {
    const access = this.#access;
    const { id } = this.#queue.destination;
    const [assigned, spare]: [number[], number[]] = [[], []];
    this.#assign(candidates, ({ offset, isSuspect }, worker) => {
      if (worker !== null) this.#claimants.add(worker);
      if (worker !== null) assigned.push(offset);
      else if (!isSuspect) spare.push(offset);
    });
    if (assigned.length === 0) return;
    const count = Math.min(assigned.length, this.#isDrained ? this.#shareOf(candidates) : Infinity);
    const claim = ++this.#counter;
    const offsets = access.log.shardIndex === null ? assigned : [...assigned, ...spare];
    this.#recordSettled();
    access.record({ kind: "claim", id, claim, now: access.now(), skew: this.#skew, count, offsets });
    await access.written();
    const granted = await access.read({ kind: "granted", id, slot: access.slot, claim, offsets, consistency: "own" });
    const attempts = new Map<number, number>();
    for (const [offset, attempt, isBlocked] of granted ?? []) {
      // A higher attempt has failed on another shard since the search, so its retry delay has only begun.
      const isEarly =
        attempt > 1 && candidates.some((each) => each.offset === offset && attempt > each.failedAttempts + 1);
      if (isBlocked || isEarly) this.release({ offset, claim, failure: null, worker: isEarly ? unknownWorker : "" });
      else attempts.set(offset, attempt);
    }
    this.#send(candidates, attempts, claim);
  }

  #search(
    { filter, from, limit }: Omit<Search, "only">,
    only: Search["only"] | "lapsed",
  ): Promise<QueuePage<AvailableMessage> | null> {
    const { id, version = 0 } = this.#queue.status;
    return this.#access.read({ kind: "available", id, from, limit, search: { filter, only, version } });
  }

  /** Returns how many of the waiting messages to claim now, so that the workers of all slots get a similar load. */
  #shareOf(candidates: readonly Candidate[]): number {
    const [rivals, waiting] = [this.#rivals.workers, candidates.length];
    if (rivals === 0) return waiting;
    const own = new Set<QueueWorker>();
    for (const { workers } of candidates) for (const worker of workers) own.add(worker);
    const held = [...own].reduce((sum, worker) => sum + worker.held.size, 0);
    const all = waiting + (this.#queue.status.queue?.inflight ?? 0);
    const share = Math.ceil((all * this.workers.size) / (this.workers.size + rivals)) - held;
    // The other workers may have no room, so the minimum must still empty the queue in a few rounds.
    return Math.max(share, Math.ceil(waiting / 8));
  }

  /** Returns the messages that a worker with room may have, and advances the cursors over the other messages. */
  #examine(page: QueuePage<AvailableMessage>, { filter, from, only }: Search, wakes: number): Candidate[] {
    const ready = [...this.#byFilter.membersOf(filter)].filter(({ output }) => output.room() > 0);
    /** The first offset that each worker cannot pass. */
    const stops = new Map<QueueWorker, { readonly offset: number; readonly isUndecided: boolean }>();
    const candidates: Candidate[] = [];
    for (const message of page.messages) {
      const { offset } = message;
      const publication = this.#decode(message);
      if (publication === null || this.#isDelayed(message, publication)) continue;
      const isSuspect = message.wasAbandoned && message.failedAttempts + 1 >= (this.#settings?.attemptsMax ?? 0);
      const workers = this.#byFilter.matching(publication.topic.name).filter((worker) => {
        if (worker.output.room() === 0 || worker.refused.has(offset)) return false;
        if (isSuspect && worker.suspect !== null) {
          worker.skippedSuspect = Math.min(worker.skippedSuspect, offset);
          return false;
        }
        if (this.#mustWait(worker, message, publication)) return false;
        const admits = worker.output.admits(publication);
        if (admits === false) worker.skippedDenied = Math.min(worker.skippedDenied, offset);
        else if (!stops.has(worker)) stops.set(worker, { offset, isUndecided: admits === null });
        // A worker whose own search is further back must get the older messages first.
        const { cursor, output } = worker;
        return admits === true && (output.filter === filter || cursor.isEmpty || cursor.from >= from);
      });
      if (workers.length > 0) candidates.push({ ...message, publication, workers, isSuspect });
    }
    // A worker that has lost its room in the meantime has not seen all messages.
    for (const worker of ready.filter(({ output }) => output.room() > 0)) {
      const { cursor } = worker;
      const stop = stops.get(worker);
      const to = stop?.offset ?? page.to;
      const isCovered = only === null ? cursor.from >= from && cursor.from <= page.to : cursor.revisits.has(from);
      for (const offset of only ?? []) if (offset < to) cursor.revisits.delete(offset);
      if (only === null && isCovered) cursor.from = to;
      const isAtEnd = page.isLast && (only === null ? cursor.revisits.size === 0 : to <= from);
      if (!isCovered || !(stop?.isUndecided ?? isAtEnd) || wakes !== this.#wakes) continue;
      this.#active.delete(worker);
      if (!cursor.isEmpty) this.#stalled.add(worker);
    }
    return candidates;
  }

  /** Returns true during the retry delay of a message. */
  #isDelayed({ offset, failedAttempts, lastWorker, returnedAt }: AvailableMessage, { topic }: Publication): boolean {
    if (lastWorker === "") return false;
    const left = returnedAt + retryDelay(this.#settings ?? {}, offset, failedAttempts) - this.#access.now();
    if (left > 0) this.#delayed.add([offset, topic.name], left);
    return left > 0;
  }

  /** Returns true while a message is kept from the worker that failed it, so that another worker can take it. */
  #mustWait(worker: QueueWorker, { offset, lastWorker, returnedAt }: AvailableMessage, message: Publication): boolean {
    if (lastWorker !== worker.key) return false;
    const takes = (other: QueueWorker): boolean =>
      other.key !== worker.key && !other.refused.has(offset) && other.output.admits(message) === true;
    const hasOthers = this.#rivals.want(message.topic.name) || this.#byFilter.matching(message.topic.name).some(takes);
    const left = returnedAt + (hasOthers ? this.#timeoutMilliseconds : backoffMilliseconds) - this.#access.now();
    if (left > 0) this.#reserved.add([offset, message.topic.name], left);
    return left > 0;
  }

  /** Returns null for a message that is expired or corrupt, and removes it unless a replica may have it. */
  #decode({ offset, message, absence }: AvailableMessage): Publication | null {
    const publication = message === null ? null : this.#access.decode(message);
    if (publication !== null && publication.secondsLeft(this.#access.log.time.monotonicOf(this.#access.now())) !== 0) {
      return publication;
    }
    const { window } = this.#dependencies;
    if (window !== undefined) {
      const settled = this.#toSettle();
      (absence === "lost" ? settled.expired : (settled.obsolete ??= [])).push(offset);
      if (absence !== undefined) window.sweepOldest();
      return null;
    }
    const { name } = this.#queue.destination.definition;
    const fields = { queue: localName(name), ...tenantField(name), offset };
    const { logger } = this.#dependencies.hooks;
    if (publication === null && this.#access.isReplicated) {
      // Only one replica is known to be corrupt, and a removal would apply to all replicas.
      if (!this.#corrupt.has(offset)) logger.error("queue message is corrupt; leaving it to other nodes", fields);
      this.#corrupt.add(offset);
      return null;
    }
    if (publication === null) logger.error("queue message is corrupt; dropping it", fields);
    else dropMessage(this.#dependencies, DropReason.expired, null, publication);
    this.#toSettle().expired.push(offset);
    return null;
  }

  /** Gives each candidate to the least loaded of its workers, or to null. */
  #assign(candidates: readonly Candidate[], give: (candidate: Candidate, worker: QueueWorker | null) => void): void {
    const states = new Map<QueueWorker, { room: number; load: number }>();
    const withSuspect = new Set<QueueWorker>();
    for (const candidate of candidates) {
      let [best, bestLoad]: [QueueWorker | null, number] = [null, Infinity];
      for (const worker of candidate.workers) {
        if (candidate.isSuspect && (worker.suspect !== null || withSuspect.has(worker))) continue;
        if (!states.has(worker) && this.workers.has(worker)) {
          states.set(worker, { room: worker.output.room(), load: worker.held.size });
        }
        const { room = 0, load = 0 } = states.get(worker) ?? {};
        if (room === 0 || load > bestLoad || (load === bestLoad && worker.servedAt >= (best?.servedAt ?? 0))) continue;
        [best, bestLoad] = [worker, load];
      }
      give(candidate, best);
      if (best === null) continue;
      states.set(best, { room: (states.get(best)?.room ?? 1) - 1, load: bestLoad + 1 });
      if (candidate.isSuspect) withSuspect.add(best);
    }
  }

  /** @param attempts by offset, for the messages that the claim holds */
  #send(candidates: readonly Candidate[], attempts: ReadonlyMap<number, number>, claim: number): void {
    const { loop } = this.#access;
    loop.wake();
    const now = loop.now();
    const due = now + this.#timeoutMilliseconds;
    const granted = candidates.filter(({ offset }) => attempts.has(offset));
    this.#assign(granted, ({ offset, publication, isSuspect, workers }, worker) => {
      for (const { cursor } of workers) cursor.revisits.delete(offset);
      // During the claim, the worker may have left or lost its rights, or its output may have filled up.
      const isReady = worker !== null && worker.output.room() > 0 && worker.output.admits(publication) === true;
      if (!isReady) return this.release({ offset, claim, failure: null, worker: "" });
      worker.servedAt = ++this.#counter;
      const result = worker.output.send({ offset, claim, attempt: attempts.get(offset) ?? 1, publication });
      if (result === "done") return this.acknowledge(offset);
      if (result === "sent" && this.workers.has(worker)) {
        if (isSuspect) worker.suspect = offset;
        return void worker.held.set(offset, { claim, sentAt: now, startedAt: now, claimedUntil: due });
      }
      // Other workers complete refused messages. Once most offsets are stale, the remaining ones are refused again.
      if (worker.refused.size > 2 * (this.#queue.status.queue?.messages ?? 0)) worker.refused.clear();
      worker.refused.add(offset);
      return this.release({ offset, claim, failure: null, worker: "" });
    });
    this.#wakeAt(due);
  }

  get #settings(): QueueDefinition | null {
    const { definition } = this.#queue.destination;
    return definition.kind === "queue" ? definition : null;
  }

  get #skew(): number {
    return this.#access.isReplicated ? skewMilliseconds : 0;
  }

  get #timeoutMilliseconds(): number {
    return (this.#settings?.ackTimeoutSeconds ?? 0) * 1000;
  }

  #wakeAt(due: number): void {
    if (due >= this.#timerDue) return;
    const { loop } = this.#access;
    this.#timer?.cancel();
    this.#timerDue = due;
    this.#timer = loop.after(Math.max(1, due - loop.now()), () => this.#onTimer());
  }

  #onTimer(): void {
    const { loop } = this.#access;
    loop.wake();
    this.#timerDue = Infinity;
    const now = loop.now();
    for (const worker of this.workers) {
      let startedAt = -Infinity;
      for (const [offset, held] of worker.held) {
        startedAt = Math.max(startedAt, held.startedAt);
        held.startedAt = startedAt;
        const due = startedAt + this.#timeoutMilliseconds;
        if (due <= now) {
          worker.settle({ offset, claim: held.claim }, "timeout");
          continue;
        }
        // Each renewal at least doubles the claim's duration, so a long job needs few writes.
        if (held.claimedUntil <= now) held.claimedUntil = now + this.#renew(offset, held.claim, now - held.sentAt);
        this.#wakeAt(Math.min(due, held.claimedUntil));
      }
    }
  }

  /** Releases and claims a message in one commit, which costs no attempt. Returns the duration of the new claim. */
  #renew(offset: number, claim: number, extraMilliseconds: number): number {
    const common = { id: this.#queue.destination.id, now: this.#access.now() };
    const released = [{ offset, claim, failure: null, worker: "" }];
    const skew = this.#skew + Math.ceil(extraMilliseconds);
    this.#access.record({ kind: "settle", ...common, acknowledged: [], expired: [], released });
    this.#access.record({ kind: "claim", ...common, claim, skew, count: 1, offsets: [offset] });
    return this.#timeoutMilliseconds + extraMilliseconds;
  }

  #toSettle(): Settled {
    if (this.#settled !== null) return this.#settled;
    this.#dependencies.atTurnEnd(() => {
      this.#recordSettled();
      return true;
    });
    return (this.#settled = { acknowledged: [], expired: [], released: [], late: [] });
  }

  #recordSettled(): void {
    if (this.#settled === null) return;
    const { id } = this.#queue.destination;
    const { late, ...settled } = this.#settled;
    this.#access.record({ kind: "settle", id, now: this.#access.now(), ...settled });
    if (late.length > 0) this.#access.record({ kind: "complete", id, offsets: late });
    this.#settled = null;
  }
}
