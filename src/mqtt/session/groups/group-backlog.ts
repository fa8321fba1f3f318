// The unsent messages of one shared group on one shard.
import { qualified, spansTenants, tenantOf } from "../../../foundation/protocol/mod.ts";
import { type CrossShardGroup, GroupName, type SharedGroup } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { deliveryQos } from "../delivery/delivery-qos.ts";
import { DurableQueue } from "../stored/durable-queue.ts";
import type { SessionContext } from "../session-context.ts";
import { recordLeave } from "../lifecycle/session-records.ts";
import { Session } from "../session.ts";
import { neverExpires, type QueueLimits } from "../settings.ts";
import { BacklogQueue, type QueueKind, queueKinds } from "./backlog-queue.ts";
import type { Backlogs } from "./backlogs.ts";
import { isMixed } from "./reservation.ts";
import type { Mailbox } from "../queue/mailbox.ts";
import { followsWill } from "../wills/will-queueing.ts";

/** Beyond this number of queues, messages for different sets of members share a `skipped` queue. */
const queuesMax = 32;

/** A member adds its full limits to this many groups. With more groups, one client could fill the store. */
const fullGroupsMax = 8;

function contributionOf({ queueLimits, subscriptions }: Session, limit: keyof QueueLimits): number {
  return Math.ceil(queueLimits[limit] * Math.min(1, fullGroupsMax / subscriptions.sharedCount));
}

/** Holds a group's messages until a member can send them. Usually it has a single `waiting` queue. */
export class GroupBacklog {
  readonly name: GroupName;
  /** The members on this shard, and on all shards; null if there are none. */
  local: SharedGroup | null = null;
  crossShard: CrossShardGroup | null = null;
  /** In the order in which they are drained. The list is replaced on each change. */
  queues: readonly BacklogQueue[] = [];
  /** See {@link isMixed}. */
  isMixed = false;
  /** True if the group has no member since a member has lost its right. The end of the jobs is then a loss. */
  isWithdrawn = false;
  /** The number of members whose stored messages are being returned. Newer messages wait for them. */
  returning = 0;
  /** The number of messages that each other shard has requested. */
  readonly requests: Map<number, number> = new Map();
  /** The number of messages moved to each shard since the last report. */
  readonly moved: Map<number, number> = new Map();
  /** For each shard that knows of this backlog, whether the backlog had messages for that shard. */
  readonly announced: Map<number, boolean> = new Map();
  readonly #context: SessionContext;
  readonly #all: Backlogs;
  /** Derived from the members; null after they have changed. */
  #policy: { readonly limits: QueueLimits; readonly isStored: boolean } | null = null;
  readonly #wake = (): void => this.#all.wake(this);

  constructor({ filter, shareName }: GroupName, context: SessionContext, all: Backlogs) {
    this.name = new GroupName(shareName, filter);
    this.#context = context;
    this.#all = all;
    this.membersChanged();
  }

  get size(): number {
    let size = 0;
    for (const queue of this.queues) size += queue.queued;
    return size;
  }

  get hasMembers(): boolean {
    return this.local !== null || this.crossShard !== null;
  }

  /** True if a member is connected, on any shard. */
  get hasOnline(): boolean {
    return this.local?.hasOnline ?? this.crossShard?.hasOnlineOnOtherShards ?? false;
  }

  /** True if a new message could overtake a message that a ready member is going to get. */
  get hasPriority(): boolean {
    for (const { kind, queued, outbox } of this.queues) {
      if (queued > 0 && (kind !== "skipped" || (outbox?.queued ?? 0) === 0)) return true;
    }
    return this.returning > 0;
  }

  /** True if a member that drains the backlog is connected to this shard. */
  get isAttended(): boolean {
    return this.local !== null && (this.isMixed ? this.local.hasOnlineWithAcks : this.local.onlineCount > 0);
  }

  /** True while older jobs are on their way from a member or from another shard. */
  get awaitsOlder(): boolean {
    // Two shards without connected members would wait for each other.
    if (this.returning > 0) return true;
    return this.crossShard !== null && this.isAttended && this.#all.exchange?.hasOlder(this.crossShard) === true;
  }

  /** Returns true if a job that the member may get comes before this arrival number. */
  hasJobBefore(session: Mailbox, arrival: number): boolean {
    if (this.isMixed && session.subscriptions.get(this.name)?.qos === 0) return false;
    for (const queue of this.queues) {
      if (queue.rank >= arrival) continue;
      const { writer } = session;
      // A job that the member cannot receive is about to be skipped.
      const job = queue.kind === "skipped" ? queue.first : null;
      const member = job === null ? null : session.subscriptions.get(this.name);
      if (job === null || member === null || writer === null) return true;
      const qos = deliveryQos(job.qos, member.qos, session.qosMin);
      if (writer.canSend?.(job, member, qos) !== false && session.maySend(writer, job, 1) !== false) return true;
    }
    // A returned or moved job precedes the jobs that are still on their way.
    return arrival >= 0 && this.awaitsOlder;
  }

  /** See `SendQueue.followsWill`. */
  followsWill(publication: Publication): boolean {
    for (const { queue } of this.queues) if (followsWill(queue, publication)) return true;
    return false;
  }

  /** Returns true if a queue of this kind has messages. */
  has(kind: QueueKind): boolean {
    return this.queues.some((queue) => queue.kind === kind && queue.queued > 0);
  }

  /** Returns true if a queue has no room for a message with the policy `refuse`. */
  refuses(publication: Publication): boolean {
    this.applyPolicy();
    return this.queues.some(
      (queue) =>
        queue.kind !== "returned" && queue.subscription !== null && queue.refuses(publication, queue.subscription),
    );
  }

  /** Call after a member has joined, left, connected or disconnected, on any shard. */
  membersChanged(): void {
    const { router } = this.#context;
    const { filter, shareName } = this.name;
    this.local = router.sharedGroup(filter, shareName);
    this.crossShard = router.remote?.named(filter, shareName) ?? null;
    this.isMixed = isMixed(router, this.name);
    this.#policy = null;
    // A shard that has just got its first member may have ignored the earlier announcement.
    for (const shard of this.announced.keys()) this.announced.set(shard, false);
    for (const queue of this.queues) {
      queue.hasMembers = this.hasMembers;
      queue.excluded = [];
      queue.audience = "";
      if (this.hasOnline) queue.activate(this.#wake);
      else queue.deactivate();
    }
  }

  /** Adds a queue that is new, or was read from the store. */
  adopt(queue: BacklogQueue): void {
    if (this.#policy !== null) queue.raiseLimits(this.#policy.limits);
    queue.hasMembers = this.hasMembers;
    this.queues = [...this.queues, queue].toSorted(
      (one, other) =>
        queueKinds.indexOf(one.kind) - queueKinds.indexOf(other.kind) ||
        (one.durable?.session ?? 0) - (other.durable?.session ?? 0),
    );
    if (this.hasOnline) queue.activate(this.#wake);
  }

  /** Appends a message. Only a `waiting` message is subject to the limits. */
  add(publication: Publication, kind: "waiting" | "returned", rank?: number): void {
    const queue = this.#last(kind, rank) ?? this.#create(kind);
    queue.holdsMoved = rank !== undefined;
    if (kind === "returned") queue.pushAccepted(publication, rank);
    else queue.push(publication);
    this.#wake();
  }

  /** Returns the queue to which messages of this kind are appended; null if there is none. */
  #last(kind: QueueKind, rank?: number): BacklogQueue | null {
    this.applyPolicy();
    let last: BacklogQueue | null = null;
    for (const queue of this.queues) if (queue.kind === kind && queue.holdsMoved === (rank !== undefined)) last = queue;
    return last;
  }

  /**
   * Returns the `skipped` queue for messages with the same possible receivers.
   * @param members identifies the connected members on this shard that can receive the messages
   * @param current the queue that has the message now
   */
  skippedFor(members: number, excluded: readonly number[], current?: BacklogQueue): BacklogQueue {
    this.applyPolicy();
    const audience = `${members} ${excluded.toSorted((one, other) => one - other).join()}`;
    // After a change of members, most messages of a queue still belong together, and need not be written again.
    if (current?.kind === "skipped" && (current.audience === "" || current.audience === audience)) {
      current.audience = audience;
      current.excluded = excluded;
      return current;
    }
    let queue = this.queues.findLast((each) => each.audience === audience) ?? null;
    if (queue === null) {
      queue = (this.queues.length < queuesMax ? null : this.#last("skipped")) ?? this.#create("skipped");
      queue.audience = audience;
      queue.excluded = [...excluded];
    }
    return queue;
  }

  /** Derives the limits from the members, and moves the messages to the store once a member may be persistent. */
  applyPolicy(): { readonly limits: QueueLimits; readonly isStored: boolean } {
    if (this.#policy !== null) return this.#policy;
    const { settings, journal } = this.#context;
    const subscribers = this.local?.members.map(({ subscriber }) => subscriber) ?? [];
    // Other shards announce only the number of their members.
    const others = Math.max(this.crossShard?.remoteCount ?? 0, subscribers.length === 0 ? 1 : 0);
    const sum = (limit: keyof QueueLimits): number =>
      subscribers.reduce(
        (total, each) => total + (each instanceof Session ? contributionOf(each, limit) : settings[limit]),
        others > 0 ? others * settings[limit] : 0,
      );
    const limits = {
      queuedMessagesMax: sum("queuedMessagesMax"),
      storedMessagesMax: sum("storedMessagesMax"),
      queuedBytesMax: sum("queuedBytesMax"),
    };
    const isStored = journal.log !== null && (others > 0 || subscribers.some(({ persistent }) => persistent === true));
    this.#policy = { limits, isStored };
    for (const queue of this.queues) {
      queue.raiseLimits(limits);
      if (isStored && !queue.persistent) this.#store(queue);
    }
    return this.#policy;
  }

  /** Deletes the queues without messages. */
  removeEmpty(): void {
    for (const queue of this.queues) if (queue.queued === 0) this.#remove(queue);
  }

  /** Deletes all queues, and counts their messages as dropped. */
  end(): void {
    for (const queue of this.queues) this.#remove(queue);
  }

  #store(queue: BacklogQueue): void {
    const stored = this.#create(queue.kind);
    stored.holdsMoved = queue.holdsMoved;
    for (let message = queue.peek(); message !== null; message = queue.peek()) {
      const rank = queue.kind === "returned" ? queue.rank : undefined;
      queue.shift();
      stored.pushAccepted(message, rank);
    }
    this.#remove(queue);
  }

  #create(kind: QueueKind): BacklogQueue {
    const { journal, dispatcher } = this.#context;
    const { filter, shareName } = this.name;
    const { limits, isStored } = this.applyPolicy();
    const log = isStored ? journal.log : null;
    const number = log?.nextSession() ?? 0;
    // An import renumbers the sessions, so the number alone is not unique.
    const name = `$backlog/${shareName}/${kind}-${number}-${dispatcher.choice.random.below(2 ** 32)}`;
    const queue = new BacklogQueue(qualified(spansTenants(filter) ? null : tenantOf(filter), name), this.#context);
    const subscription = queue.belongTo(this.name);
    queue.queueLimits = limits;
    if (log !== null) {
      queue.durable = new DurableQueue(number, this.#context, log, neverExpires);
      log.session(number, queue.clientId, neverExpires);
      recordLeave(queue);
      queue.durable.subscribed(subscription, { handling: 0, replay: "finished", commit: "awaited" });
    }
    this.adopt(queue);
    return queue;
  }

  #remove(queue: BacklogQueue): void {
    this.queues = this.queues.filter((each) => each !== queue);
    queue.end();
  }
}
