import { assert } from "../../foundation/base/mod.ts";
import { localName, tenantField, type TopicFilter } from "../../foundation/protocol/mod.ts";
import { dropMessage, DropReason, type DropReports } from "../session/mod.ts";
import type { AvailableMessage, Publication, QueueNotice, QueuePage } from "../../storage/store/mod.ts";
import type { KnownDestination } from "./destinations.ts";
import type { GroupWindow } from "./group-window.ts";
import { type ClaimDependencies, QueueClaims } from "./queue-claims.ts";
import { QueueExpiry } from "./queue-expiry.ts";
import { QueueRivals } from "./queue-rivals.ts";
import { type QueueOutput, QueueWorker } from "./queue-worker.ts";
import { RetryPolicy } from "./retry-policy.ts";
import type { StreamAccess } from "./stream-access.ts";
import { WorkerPool } from "./worker-pool.ts";

/** Maximum messages per search. */
const pageMessages = 256;

/** Maximum searches per round. Each has another filter, and all share one claim. */
const searchesMax = 32;

/** Stands for the worker of a failed attempt in another slot. */
const unknownWorker = "?";

/** The head start that the slot with the last claim gives its rivals, so that they take turns at a low rate. */
const yieldMilliseconds = 5;

/** Dependencies of a {@link QueuePump}. */
export interface PumpDependencies extends DropReports, ClaimDependencies {
  /** Returns a string that no other worker has. */
  readonly newKey: () => string;
  /** Present if the queue is the window of a consumer group. */
  readonly window?: GroupWindow | undefined;
}

/** The searches and the claim that are in progress. */
interface Round {
  readonly kind: "running";
  /** True if a change since the searches began can end a stall. */
  wasWoken: boolean;
  /** The workers for which the claim was made. */
  readonly claimants: Set<QueueWorker>;
  /** The workers for which their connections have reserved room. */
  readonly expecting: Set<QueueWorker>;
}

/** `drained`: the searches reached the end of the queue. `barren`: they did not, and no worker could have a message. */
type SearchOutcome = "drained" | "barren" | "more";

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
 */
export class QueuePump {
  readonly claims: QueueClaims;
  readonly expiry: QueueExpiry;
  readonly #queue: KnownDestination;
  readonly #dependencies: PumpDependencies;
  readonly #pool = new WorkerPool();
  readonly #rivals: QueueRivals;
  readonly #retries: RetryPolicy;
  #state: { readonly kind: "idle" } | Round = { kind: "idle" };
  #lastOutcome: SearchOutcome = "drained";
  #counter = 0;
  #isFindingLapsed = false;
  #hasRequestedIndex = false;
  /** The offsets whose corrupt copies have been logged. */
  readonly #corrupt = new Set<number>();

  constructor(queue: KnownDestination, dependencies: PumpDependencies) {
    const { access } = dependencies;
    this.#queue = queue;
    this.#dependencies = dependencies;
    this.#rivals = new QueueRivals(queue, access);
    this.#retries = new RetryPolicy(queue, {
      access,
      rivals: this.#rivals,
      workers: this.#pool.byFilter,
      onDue: (notices) => this.#notice(notices),
    });
    this.claims = new QueueClaims(queue, this.workers, dependencies);
    this.expiry = new QueueExpiry(queue, access, {
      decode: (message) => this.#decode(message),
      flush: () => this.claims.flush(),
    });
  }

  get workers(): ReadonlySet<QueueWorker> {
    return this.#pool.all;
  }

  /** True if a worker has room, and the queue has no message for it. */
  get hasIdleWorker(): boolean {
    if (this.#state.kind === "running") return false;
    for (const { output } of this.workers) if (output.room() > 0) return true;
    return false;
  }

  get #access(): StreamAccess {
    return this.#dependencies.access;
  }

  /** Adds a worker. It starts with its first `wake`. @param sibling another worker of the same connection */
  open(clientId: string, output: QueueOutput, sibling: QueueWorker | null = null): QueueWorker {
    const worker = new QueueWorker(this, { clientId, key: sibling?.key ?? this.#dependencies.newKey() }, output);
    this.#pool.add(worker);
    worker.cursor.to = this.#queue.status.next;
    if (output.filter !== null && !this.#hasRequestedIndex) this.#requestIndex(output.filter);
    this.#dependencies.window?.changed();
    this.#announceLater();
    return worker;
  }

  remove(worker: QueueWorker): void {
    assert(worker.held.size === 0, "a worker returns its messages before it leaves");
    this.#pool.remove(worker);
    // At shutdown, the journal closes before the turn ends.
    this.claims.flush();
    this.#announceLater();
    this.#workersChanged();
  }

  /** Call when a worker has become responsive or unresponsive. */
  healthChanged(worker: QueueWorker): void {
    this.#pool.noteHealth(worker);
    this.#revisitSkipped(worker);
    this.#announceLater();
    this.#workersChanged();
  }

  /** Monotonic milliseconds. */
  now(): number {
    return this.#access.loop.now();
  }

  /** See {@link QueueWorker.expectsMessage}. */
  isServing(worker: QueueWorker): boolean {
    const state = this.#state;
    if (state.kind === "idle" || this.#queue.status.queue?.messages === 0) return false;
    const isServed = state.claimants.has(worker) || (worker.state !== "stalled" && !worker.cursor.isEmpty);
    if (isServed) state.expecting.add(worker);
    return isServed;
  }

  /** Call with each new status of the queue. */
  changed(): void {
    const { notices } = this.#queue.status;
    if (notices?.includesAppends !== true) this.#pool.miss(notices === undefined ? "anything" : "appends");
    if (this.#rivals.haveChanged()) this.#workersChanged();
    this.#retries.changed();
    this.#pool.activateStalled();
    this.#notice(notices?.items ?? []);
  }

  /** Makes a worker search again from an offset on, unless the offset is Infinity. */
  rewind(worker: QueueWorker, offset: number): void {
    if (offset === Infinity || !this.workers.has(worker)) return;
    this.#pool.rewind(worker, offset);
    this.#start();
  }

  /** Finds the messages that have no notice: their claims have lapsed, or the access rules now allow them. */
  recheck(): void {
    let held = 0;
    for (const worker of this.workers) {
      held += worker.held.size;
      this.#revisitSkipped(worker);
      this.wake(worker);
    }
    if (this.workers.size > 0 && held < (this.#queue.status.queue?.inflight ?? 0)) void this.#findLapsed();
  }

  wake(worker: QueueWorker): void {
    if (worker.cursor.isEmpty || !this.workers.has(worker)) return;
    this.#pool.move(worker, "active");
    this.#start();
  }

  stop(): void {
    this.claims.stop();
    for (const worker of this.workers) this.#pool.remove(worker);
    this.#retries.stop();
  }

  #revisitSkipped(worker: QueueWorker): void {
    this.rewind(worker, worker.skipped);
    worker.skipped = Infinity;
  }

  /** The worker for which a message was kept may be gone. */
  #workersChanged(): void {
    this.#retries.workersChanged();
    for (const worker of this.#pool.unresponsive) this.#revisitSkipped(worker);
  }

  #notice(notices: Iterable<QueueNotice>): void {
    this.#pool.notice(notices);
    this.#start();
  }

  #start(): void {
    if (this.#state.kind === "running") return void (this.#state.wasWoken = true);
    if (this.workers.size === 0) return;
    const round: Round = { kind: "running", wasWoken: false, claimants: new Set(), expecting: new Set() };
    this.#state = round;
    // All acknowledgements of this turn free their room before the round starts.
    this.#dependencies.atTurnEnd(() => {
      void this.#run(round);
      return true;
    });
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

  async #run(round: Round): Promise<void> {
    try {
      for (let searches = this.#nextSearches(); searches.length > 0; searches = this.#nextSearches()) {
        assert(this.#state === round, "one round runs at a time, so that cursors change only between searches");
        await this.#round(searches, round);
        endRound(round);
      }
    } catch (error) {
      this.#pool.miss("anything");
      this.#access.retryLater(error, () => this.#start());
    }
    this.#state = { kind: "idle" };
    endRound(round);
    this.#dependencies.window?.extend();
  }

  #announceLater(): void {
    this.#dependencies.atTurnEnd(() => {
      this.#rivals.announce(this.workers.size, this.#pool.unresponsive.size, this.#pool.byFilter);
      return true;
    });
  }

  /** Returns no search if no worker can get a message. */
  #nextSearches(): Search[] {
    if (this.#access.isStopped || this.workers.size === 0) return [];
    const leads = this.#pool.nextLeads(this.#queue.status, searchesMax);
    const slots = this.#rivals.slots + 1;
    return leads.map((lead) => {
      const { filter } = lead.output;
      const room = [...this.#pool.byFilter.membersOf(filter)].reduce((sum, { output }) => sum + output.room(), 0);
      // The spare candidates replace those that other shards claim first.
      const wanted = this.#lastOutcome === "barren" ? pageMessages : room * slots + 32;
      const limit = Math.min(wanted, Math.ceil(pageMessages / leads.length));
      const only = [...lead.cursor.revisits].toSorted((one, other) => one - other).slice(0, limit);
      return { filter, from: only[0] ?? lead.cursor.from, limit, only: only.length > 0 ? only : null };
    });
  }

  async #round(searches: readonly Search[], round: Round): Promise<void> {
    const access = this.#access;
    if (
      this.#rivals.slots > 0 &&
      this.#lastOutcome === "drained" &&
      this.#queue.status.queue?.lastClaimant === access.slot
    ) {
      await new Promise<void>((resolve) => void access.loop.after(yieldMilliseconds, resolve));
    }
    round.wasWoken = false;
    const pages = await Promise.all(searches.map((search) => this.#search(search, search.only)));
    const found = new Map<number, Candidate>();
    for (const [at, search] of searches.entries()) {
      const page = pages[at] ?? null;
      if (page === null || access.isStopped) return this.stop();
      for (const candidate of this.#examine(page, search, round)) found.set(candidate.offset, candidate);
    }
    this.#lastOutcome = pages.every((page) => page?.isLast) ? "drained" : found.size === 0 ? "barren" : "more";
    return this.#claim(
      [...found.values()].toSorted((one, other) => one.offset - other.offset),
      round,
    );
  }

  async #claim(candidates: readonly Candidate[], round: Round): Promise<void> {
    const [assigned, spare]: [number[], number[]] = [[], []];
    this.#assign(candidates, ({ offset, isSuspect }, worker) => {
      if (worker !== null) round.claimants.add(worker);
      if (worker !== null) assigned.push(offset);
      else if (!isSuspect) spare.push(offset);
    });
    if (assigned.length === 0) return;
    const count = Math.min(assigned.length, this.#lastOutcome === "drained" ? this.#shareOf(candidates) : Infinity);
    const claim = ++this.#counter;
    const offsets = this.#access.log.shardIndex === null ? assigned : [...assigned, ...spare];
    const granted = await this.claims.claim(claim, offsets, count);
    const attempts = new Map<number, number>();
    for (const [offset, attempt, isBlocked] of granted ?? []) {
      // A higher attempt has failed on another shard since the search, so its retry delay has only begun.
      const isEarly =
        attempt > 1 && candidates.some((each) => each.offset === offset && attempt > each.failedAttempts + 1);
      if (isBlocked || isEarly)
        this.claims.release({ offset, claim, failure: null, worker: isEarly ? unknownWorker : "" });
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
  #examine(page: QueuePage<AvailableMessage>, { filter, from, only }: Search, round: Round): Candidate[] {
    const ready = [...this.#pool.byFilter.membersOf(filter)].filter(({ output }) => output.room() > 0);
    /** The first offset that each worker cannot pass. */
    const stops = new Map<QueueWorker, { readonly offset: number; readonly isUndecided: boolean }>();
    const candidates: Candidate[] = [];
    for (const message of page.messages) {
      const { offset } = message;
      const publication = this.#decode(message);
      if (publication === null || this.#retries.isDelayed(message, publication)) continue;
      const isSuspect = this.#retries.isSuspect(message);
      const workers = this.#pool.byFilter.matching(publication.topic.name).filter((worker) => {
        if (worker.output.room() === 0 || worker.refused.has(offset)) return false;
        if (this.#retries.isWithheld(worker, message, publication)) return false;
        const admits = worker.output.admits(publication);
        if (admits === false) worker.skipped = Math.min(worker.skipped, offset);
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
      if (!isCovered || !(stop?.isUndecided ?? isAtEnd) || round.wasWoken) continue;
      this.#pool.move(worker, cursor.isEmpty ? "idle" : "stalled");
    }
    return candidates;
  }

  /** Returns null for a message that is expired or corrupt, and removes it unless a replica may have it. */
  #decode({ offset, message, absence }: AvailableMessage): Publication | null {
    const publication = message === null ? null : this.#access.decode(message);
    if (publication !== null && publication.secondsLeft(this.#access.log.time.monotonicOf(this.#access.now())) !== 0) {
      return publication;
    }
    const { window } = this.#dependencies;
    if (window !== undefined) {
      this.claims.remove(offset, absence === "lost" ? "expired" : "obsolete");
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
    this.claims.remove(offset, "expired");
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
          states.set(worker, {
            room: Math.min(worker.output.room(), worker.isResponsive ? Infinity : 1),
            load: worker.held.size,
          });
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
    this.#access.loop.wake();
    const granted = candidates.filter(({ offset }) => attempts.has(offset));
    this.#assign(granted, ({ offset, publication, isSuspect, workers }, worker) => {
      for (const { cursor } of workers) cursor.revisits.delete(offset);
      // During the claim, the worker may have left or lost its rights, or its output may have filled up.
      const isReady = worker !== null && worker.output.room() > 0 && worker.output.admits(publication) === true;
      if (!isReady) return this.claims.release({ offset, claim, failure: null, worker: "" });
      worker.servedAt = ++this.#counter;
      const delivery = { offset, claim, attempt: attempts.get(offset) ?? 1, publication };
      const result = worker.output.send(delivery);
      if (result === "done") return this.claims.acknowledge(offset);
      if (result === "sent" && this.workers.has(worker)) {
        if (isSuspect) worker.suspect = offset;
        return worker.hold(delivery);
      }
      // Other workers complete refused messages. Once most offsets are stale, the remaining ones are refused again.
      if (worker.refused.size > 2 * (this.#queue.status.queue?.messages ?? 0)) worker.refused.clear();
      worker.refused.add(offset);
      return this.claims.release({ offset, claim, failure: null, worker: "" });
    });
  }
}

function endRound({ claimants, expecting }: Round): void {
  const workers = [...expecting];
  claimants.clear();
  expecting.clear();
  for (const { output } of workers) output.onRoundEnd?.();
}
