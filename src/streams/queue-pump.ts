import type { Timer } from "../base/mod.ts";
import { localName, tenantField } from "../protocol/mod.ts";
import { dropMessage, DropReason, type DropReports } from "../session/mod.ts";
import type { AvailableMessage, Publication, QueueDefinition, QueuePage, Release } from "../store/mod.ts";
import type { KnownDestination } from "./destinations.ts";
import { QueueRivals } from "./queue-rivals.ts";
import { type QueueOutput, QueueWorker } from "./queue-worker.ts";
import type { StreamAccess } from "./stream-access.ts";

/** Maximum messages per search. */
const pageMessages = 256;

/** How long a failed message is kept from the worker that failed, if there is no other worker for it. */
const backoffMilliseconds = 250;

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
}

/** The outcomes of one turn. */
interface Settled {
  readonly acknowledged: number[];
  readonly expired: number[];
  readonly released: Release[];
  /** Acknowledged after their timeout. */
  readonly late: number[];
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
 * A message is a *suspect* if its worker has disconnected and it has only one attempt left. A worker holds one suspect
 * at a time. Otherwise a job that crashes its workers would turn all jobs that are sent with it into dead letters.
 */
export class QueuePump {
  readonly workers: Set<QueueWorker> = new Set();
  readonly #queue: KnownDestination;
  readonly #dependencies: PumpDependencies;
  readonly #access: StreamAccess;
  readonly #rivals: QueueRivals;
  /** The workers for which the running claim was made. */
  readonly #claimants = new Set<QueueWorker>();
  #counter = 0;
  #isRunning = false;
  #isSweeping = false;
  /** Incremented by each change that can end a stall. */
  #wakes = 0;
  /** True if the last search reached the end of the queue. */
  #isDrained = true;
  /** True if no worker could have any message of the last search, although it was not at the end. */
  #foundNothing = false;
  /** The counters up to which the workers' cursors have been rewound. */
  #seen = { returns: 0, retries: 0, rivals: 0 };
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
  }

  /** Adds a worker. It starts with its first `wake`. @param sibling another worker of the same connection */
  open(clientId: string, output: QueueOutput, sibling: QueueWorker | null = null): QueueWorker {
    const worker = new QueueWorker(this, { clientId, key: sibling?.key ?? this.#dependencies.newKey() }, output);
    this.workers.add(worker);
    this.#announceLater();
    return worker;
  }

  remove(worker: QueueWorker): void {
    this.workers.delete(worker);
    // At shutdown, the journal closes before the turn ends.
    this.#recordSettled();
    this.#announceLater();
    this.searchReturned();
  }

  /** See {@link QueueWorker.expectsMessage}. */
  isServing(worker: QueueWorker): boolean {
    const { next, queue } = this.#queue.status;
    if (!this.#isRunning || queue === null || queue.messages === 0) return false;
    return this.#claimants.has(worker) || (!worker.isStalled && worker.cursor < next);
  }

  /** Searches again, because the queue has changed. */
  changed(): void {
    for (const worker of this.workers) worker.isStalled = false;
    this.wake();
  }

  /** Searches the returned messages again, because some were kept from some workers. */
  searchReturned(): void {
    this.#seen.returns = -1;
    this.changed();
  }

  /** Searches from the start, for claims that have lapsed and for messages that the access rules now allow. */
  rescan(): void {
    this.#seen.retries = -1;
    this.changed();
  }

  wake(): void {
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

  /** Removes the expired messages at the head of the queue, which would otherwise wait for a worker. */
  async sweep(): Promise<void> {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    try {
      for (let from = 0, goesOn = true; goesOn;) {
        const page = await this.#search(from, pageMessages);
        const kept = page?.messages.filter((message) => this.#decode(message) !== null) ?? [];
        goesOn = page?.isLast === false && kept.length < page.messages.length;
        from = page?.to ?? from;
      }
    } catch (error) {
      this.#access.retryLater(error, () => {});
    }
    this.#isSweeping = false;
  }

  stop(): void {
    this.#timer?.cancel();
    this.workers.clear();
  }

  async #run(): Promise<void> {
    try {
      for (let lead = this.#nextLead(); lead !== null; lead = this.#nextLead()) {
        await this.#round(lead);
        this.#endRound();
      }
    } catch (error) {
      this.#access.retryLater(error, () => this.rescan());
    }
    this.#isRunning = false;
    this.#endRound();
  }

  #endRound(): void {
    this.#claimants.clear();
    for (const { output } of this.workers) output.onRoundEnd?.();
  }

  #announceLater(): void {
    this.#dependencies.atTurnEnd(() => {
      this.#rivals.announce(this.workers);
      return true;
    });
  }

  /** Returns the worker at whose cursor the next search starts; null if no worker can get a message. */
  #nextLead(): QueueWorker | null {
    const { next, queue } = this.#queue.status;
    if (queue === null || this.#access.isStopped) return null;
    const { returns, retries, lowestReturned } = queue;
    const rivals = this.#rivals.workers;
    const isUnchanged = returns === this.#seen.returns && rivals === this.#seen.rivals;
    const rewindTo = retries === this.#seen.retries ? (isUnchanged ? next : lowestReturned) : 0;
    this.#seen = { returns, retries, rivals };
    let lead: QueueWorker | null = null;
    for (const worker of this.workers) {
      if (rewindTo < next) worker.cursor = Math.min(worker.cursor, rewindTo);
      if (queue.messages === 0 || worker.isStalled || worker.cursor >= next || worker.output.room() === 0) continue;
      if (lead === null || worker.searchedAt < lead.searchedAt) lead = worker;
    }
    return lead;
  }

  async #round(lead: QueueWorker): Promise<void> {
    const access = this.#access;
    const { id } = this.#queue.destination;
    const rivals = this.#rivals.slots;
    if (rivals > 0 && this.#isDrained && this.#queue.status.queue?.lastClaimant === access.slot) {
      await new Promise<void>((resolve) => void access.loop.after(yieldMilliseconds, resolve));
    }
    lead.searchedAt = ++this.#counter;
    const [from, wakes] = [lead.cursor, this.#wakes];
    const room = [...this.workers].reduce((sum, worker) => sum + worker.output.room(), 0);
    // The spare candidates replace those that other shards claim first.
    const limit = this.#foundNothing ? pageMessages : Math.min(pageMessages, room * (rivals + 1) + 32);
    const page = await this.#search(from, limit);
    if (page === null) return this.stop();
    this.#isDrained = page.isLast;
    const candidates = this.#examine(page, from, wakes);
    this.#foundNothing = candidates.length === 0 && !page.isLast;
    const assigned = this.#assign(candidates, (_, worker) => void (worker !== null && this.#claimants.add(worker)));
    const count = page.isLast ? Math.min(assigned, this.#shareOf(candidates.length)) : assigned;
    if (count === 0) return undefined;
    const claim = ++this.#counter;
    const offsets = candidates.slice(0, access.log.shardIndex === null ? count : undefined).map(({ offset }) => offset);
    this.#recordSettled();
    const skew = access.isReplicated ? skewMilliseconds : 0;
    access.record({ kind: "claim", id, claim, now: access.now(), skew, count, offsets });
    await access.written();
    const request = { kind: "granted", id, slot: access.slot, claim, offsets, consistency: "own" } as const;
    this.#send(candidates, new Map(await access.read(request)), claim);
    for (const worker of this.workers) worker.isStalled = false;
    return undefined;
  }

  #search(from: number, limit: number): Promise<QueuePage<AvailableMessage> | null> {
    return this.#access.read({ kind: "available", id: this.#queue.destination.id, from, limit });
  }

  /** Returns how many of the waiting messages to claim now, so that the workers of all slots get a similar load. */
  #shareOf(waiting: number): number {
    const rivals = this.#rivals.workers;
    if (rivals === 0) return waiting;
    const held = [...this.workers].reduce((sum, worker) => sum + worker.held.size, 0);
    const all = waiting + (this.#queue.status.queue?.inflight ?? 0);
    const share = Math.ceil((all * this.workers.size) / (this.workers.size + rivals)) - held;
    // The other workers may have no room, so the minimum must still empty the queue in a few rounds.
    return Math.max(share, Math.ceil(waiting / 8));
  }

  /** Returns the messages that a worker with room may have, and advances the cursors over the other messages. */
  #examine(page: QueuePage<AvailableMessage>, from: number, wakes: number): Candidate[] {
    const ready = [...this.workers].filter((worker) => worker.output.room() > 0);
    /** The workers that the page covers, and that have not seen a message for them yet. */
    const advancing = new Set(ready.filter(({ cursor }) => cursor >= from && cursor <= page.to));
    const candidates: Candidate[] = [];
    let suspectsLeft = ready.filter(({ suspect }) => suspect === null).length;
    for (const message of page.messages) {
      const publication = this.#decode(message);
      if (publication === null) continue;
      const isSuspect = message.wasAbandoned && message.failedAttempts + 1 >= (this.#settings?.attemptsMax ?? 0);
      const workers = ready.filter((worker) => {
        const isExcluded =
          (isSuspect && worker.suspect !== null) ||
          worker.refused.has(message.offset) ||
          this.#mustWait(worker, message, publication);
        const admits = !isExcluded && worker.output.admits(publication);
        if (admits !== false && advancing.delete(worker)) {
          worker.isStalled = worker.cursor >= message.offset && wakes === this.#wakes;
          worker.cursor = message.offset;
        }
        return admits === true;
      });
      if (workers.length === 0 || (isSuspect && suspectsLeft-- <= 0)) continue;
      candidates.push({ ...message, publication, workers, isSuspect });
    }
    for (const worker of advancing) {
      worker.cursor = page.to;
      worker.isStalled = page.isLast && wakes === this.#wakes;
    }
    return candidates;
  }

  /** Returns true while a message is kept from the worker that failed it, so that another worker can take it. */
  #mustWait(worker: QueueWorker, { offset, lastWorker, returnedAt }: AvailableMessage, message: Publication): boolean {
    if (lastWorker !== worker.key) return false;
    const takes = (other: QueueWorker): boolean =>
      other.key !== worker.key && !other.refused.has(offset) && other.output.admits(message) === true;
    const hasOthers = this.#rivals.want(message.topic.name) || [...this.workers].some(takes);
    const left = returnedAt + (hasOthers ? this.#timeoutMilliseconds : backoffMilliseconds) - this.#access.now();
    if (left > 0) this.#wakeAt(this.#access.loop.now() + left);
    return left > 0;
  }

  /** Returns null for a message that is expired or corrupt, and removes it unless a replica may have it. */
  #decode({ offset, message }: AvailableMessage): Publication | null {
    const publication = message === null ? null : this.#access.decode(message);
    if (publication !== null && publication.secondsLeft(this.#access.log.time.monotonicOf(this.#access.now())) !== 0) {
      return publication;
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

  /** Gives each candidate to the least loaded of its workers, or to null. Returns how many found a worker. */
  #assign(candidates: readonly Candidate[], give: (candidate: Candidate, worker: QueueWorker | null) => void): number {
    const states = new Map<QueueWorker, { room: number; load: number }>();
    for (const worker of this.workers) states.set(worker, { room: worker.output.room(), load: worker.held.size });
    const withSuspect = new Set([...this.workers].filter(({ suspect }) => suspect !== null));
    let assigned = 0;
    for (const candidate of candidates) {
      let [best, bestLoad]: [QueueWorker | null, number] = [null, Infinity];
      for (const worker of candidate.workers) {
        if (candidate.isSuspect && withSuspect.has(worker)) continue;
        const { room = 0, load = 0 } = states.get(worker) ?? {};
        if (room === 0 || load > bestLoad || (load === bestLoad && worker.servedAt >= (best?.servedAt ?? 0))) continue;
        [best, bestLoad] = [worker, load];
      }
      give(candidate, best);
      if (best === null) continue;
      states.set(best, { room: (states.get(best)?.room ?? 1) - 1, load: bestLoad + 1 });
      if (candidate.isSuspect) withSuspect.add(best);
      assigned++;
    }
    return assigned;
  }

  /** @param attempts by offset, for the messages that the claim holds */
  #send(candidates: readonly Candidate[], attempts: ReadonlyMap<number, number>, claim: number): void {
    const { loop } = this.#access;
    loop.wake();
    const due = loop.now() + this.#timeoutMilliseconds;
    const granted = candidates.filter(({ offset }) => attempts.has(offset));
    this.#assign(granted, ({ offset, publication, isSuspect }, worker) => {
      // During the claim, the worker may have left or lost its rights, or its output may have filled up.
      const isReady = worker !== null && worker.output.room() > 0 && worker.output.admits(publication) === true;
      if (!isReady) return this.release({ offset, claim, failure: null, worker: "" });
      worker.servedAt = ++this.#counter;
      const result = worker.output.send({ offset, claim, attempt: attempts.get(offset) ?? 1, publication });
      if (result === "done") return this.acknowledge(offset);
      if (result === "sent" && this.workers.has(worker)) {
        if (isSuspect) worker.suspect = offset;
        return void worker.held.set(offset, { claim, due });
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
    for (const worker of this.workers) {
      for (const [offset, { claim, due }] of worker.held) {
        if (due <= loop.now()) worker.settle({ offset, claim }, "timeout");
        else this.#wakeAt(due);
      }
    }
    this.searchReturned();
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
