// The lifecycle of a shard's backlogs: when they begin, are drained and end.
import { assert } from "../../../foundation/base/mod.ts";
import { filterText, localName, tenantOf } from "../../../foundation/protocol/mod.ts";
import type { GroupName } from "../../router/mod.ts";
import type { LossCause } from "../delivery/losses.ts";
import type { RemoteShards } from "../delivery/remote-shards.ts";
import type { SessionContext } from "../session-context.ts";
import type { Mailbox } from "../queue/mailbox.ts";
import { BacklogExchange, type BacklogPeers, type BacklogStatus } from "./backlog-exchange.ts";
import type { BacklogQueue } from "./backlog-queue.ts";
import { GroupBacklog } from "./group-backlog.ts";
import { drainBacklogs, requestJobs } from "./drain-backlog.ts";
import { counterpartOf, isKept, isReservation, isWithdrawn } from "./reservation.ts";

/** The interval at which empty queues are deleted, and at which backlogs are drained without an event. */
const tickMilliseconds = 100;

const unclaimedJobs: LossCause = {
  problem: "subscriptionDenied",
  cause: "access",
  source: "",
  reason: "the last member lost its right, and no permitted member took the jobs before its session ended",
  version: "",
};

/** The backlogs of all shared groups on one shard. A group whose members keep up has none. */
export class Backlogs {
  /** Null with a single shard. */
  exchange: BacklogExchange | null = null;
  readonly #context: SessionContext;
  /** By `GroupName.key`. A backlog may be empty. */
  readonly #all = new Map<string, GroupBacklog>();
  readonly all: ReadonlyMap<string, GroupBacklog> = this.#all;
  /** The backlogs to drain in the next step. */
  readonly #due = new Set<GroupBacklog>();
  /** The backlogs to visit in the next tick. A backlog that only waits for a member to connect is not visited. */
  readonly #active: Map<string, GroupBacklog>;
  #isScheduled = false;
  #isTicking = false;
  /** True if a backlog has changed since the last step, so that its members may continue with other messages. */
  #hasChanged = false;

  constructor(context: SessionContext) {
    this.#context = context;
    this.#active = context.order.backlogs;
  }

  /** Connects the backlogs to the other shards. */
  extend(shards: RemoteShards, peers: BacklogPeers): void {
    this.exchange = new BacklogExchange(shards, peers, this.#context.loop.now);
  }

  get(group: GroupName): GroupBacklog | null {
    return this.#all.size === 0 ? null : (this.#all.get(group.key) ?? null);
  }

  /** Returns the group's backlog, which is created if necessary, and drains it soon. */
  obtain(group: GroupName): GroupBacklog {
    let backlog = this.get(group);
    if (backlog === null) {
      backlog = new GroupBacklog(group, this.#context, this);
      this.#all.set(group.key, backlog);
    }
    this.wake(backlog);
    return backlog;
  }

  /** Returns true if a new message has to queue behind earlier messages, even if a member is ready. */
  hasPriority(group: GroupName): boolean {
    const backlog = this.get(group);
    if (backlog === null) return false;
    if (backlog.hasPriority || (this.#due.has(backlog) && backlog.size > 0)) return true;
    return backlog.crossShard !== null && this.exchange?.hasOlder(backlog.crossShard) === true;
  }

  /** Adopts a queue that was read from the store. */
  restore(queue: BacklogQueue): void {
    const group = queue.subscription?.group ?? null;
    queue.markRestored();
    if (group !== null) this.obtain(group).adopt(queue);
    else queue.end();
  }

  /** Call when a session may have room again. Returns true if one of its groups has a backlog. */
  onRoom(session: Mailbox): boolean {
    if (this.#active.size === 0) return false;
    const backlogs = this.#context.order.backlogsOf(session);
    if (session.writer?.congested === false) for (const backlog of backlogs) this.#schedule(backlog);
    return backlogs.length > 0;
  }

  /** Gives a member's groups their turn now, before the member sends its next own message. */
  drainFor(session: Mailbox): void {
    const { order } = this.#context;
    assert(order.offered === Infinity, "a drain does not start another drain");
    if (order.hasJobBefore(session, Infinity) && this.onRoom(session)) this.#drain();
  }

  /** Call after a member has joined, left, connected or disconnected. @param where the shard of that member */
  membersChanged(group: GroupName, where: "local" | "remote"): void {
    if (isReservation(group.filter)) return this.membersChanged(counterpartOf(group), where);
    const backlog = this.get(group);
    if (backlog === null) {
      const local = this.#context.router.sharedGroup(group.filter, group.shareName);
      if (local !== null && local.hasDeparted && local.hasOnline) this.obtain(group);
      return;
    }
    backlog.membersChanged();
    // The same batch from another shard may announce the next member.
    if (where === "local") this.#endIfDeserted(backlog);
    this.wake(backlog);
  }

  /** Handles the status of another shard's backlog. */
  reported(shard: number, name: GroupName, status: BacklogStatus): void {
    const { crossShard } = this.obtain(name);
    if (crossShard !== null) this.exchange?.reported(crossShard, shard, status);
  }

  /** Handles another shard's request for messages. */
  requested(shard: number, name: GroupName, count: number): void {
    this.obtain(name).requests.set(shard, count);
  }

  /** Call when a shard has joined or left the exchange. */
  peerChanged(shard: number): void {
    for (const backlog of this.#all.values()) {
      const { crossShard } = backlog;
      if (crossShard !== null) crossShard.backlogs = crossShard.backlogs.filter((each) => each.shard !== shard);
      backlog.requests.delete(shard);
      backlog.announced.delete(shard);
      this.wake(backlog);
    }
  }

  /** Drains a backlog soon, because it has changed. */
  wake(backlog: GroupBacklog): void {
    this.#hasChanged = true;
    this.#schedule(backlog);
  }

  #schedule(backlog: GroupBacklog): void {
    if (this.#context.sessions.isStopping || this.#due.has(backlog)) return;
    const { loop } = this.#context;
    this.#due.add(backlog);
    if (this.get(backlog.name) === backlog) this.#active.set(backlog.name.key, backlog);
    if (!this.#isScheduled) loop.workLater(this.#step);
    if (!this.#isTicking) loop.after(tickMilliseconds, this.#tick);
    this.#isScheduled = true;
    this.#isTicking = true;
  }

  readonly #step = (): boolean => {
    if (this.#context.sessions.isStopping) return true;
    this.#drain();
    this.#isScheduled = this.#due.size > 0;
    return !this.#isScheduled;
  };

  #drain(): void {
    const { allShardsReady, sessions, order } = this.#context;
    const { exchange } = this;
    // The backlogs that only other shards drain move in one order.
    if ([...this.#due].some(({ isAttended, hasOnline }) => hasOnline && !isAttended))
      for (const backlog of this.#active.values()) if (!backlog.isAttended) this.#due.add(backlog);
    for (const backlog of this.#due) {
      this.#endIfDeserted(backlog);
      if (backlog.queues.length > 0) backlog.applyPolicy();
      if (!backlog.hasOnline || !allShardsReady()) continue;
      for (const { subscriber } of backlog.local?.takeDeparted() ?? []) {
        const session = sessions.get(subscriber.clientId);
        if (session !== null && !session.online && session.load > 0) sessions.groups.returns.offline(session);
      }
    }
    const due = [...this.#due];
    this.#due.clear();
    const served = due.filter(({ hasOnline }) => hasOnline);
    const result = drainBacklogs(served, this.#context);
    if (result === "unfinished") for (const backlog of served) this.#schedule(backlog);
    if (result !== "idle" || this.#hasChanged) order.unblock();
    this.#hasChanged = false;
    if (exchange === null) return;
    for (const backlog of due) {
      requestJobs(backlog, exchange);
      exchange.report(backlog);
    }
  }

  /** MQTT 5.0 section 4.8.2: undelivered messages are deleted when the group has no session any more. */
  #endIfDeserted(backlog: GroupBacklog): void {
    const { router, allShardsReady, sessions, statistics } = this.#context;
    const { name, hasMembers, size } = backlog;
    // The placeholder may end before the reservation does.
    backlog.isWithdrawn = !hasMembers && (backlog.isWithdrawn || isWithdrawn(router, name));
    if (hasMembers || sessions.isStopping || !allShardsReady() || isKept(router, name)) return;
    if (backlog.isWithdrawn && size > 0) {
      const filter = filterText({ filter: localName(name.filter), shareName: name.shareName });
      statistics.losses.open(tenantOf(name.filter), unclaimedJobs).add("", filter, size);
    }
    backlog.end();
  }

  readonly #tick = (): void => {
    if (this.#context.sessions.isStopping) return;
    const { loop, allShardsReady } = this.#context;
    loop.wake();
    for (const backlog of this.#active.values()) {
      if (backlog.crossShard !== null) this.exchange?.expire(backlog.crossShard);
      this.#due.add(backlog);
    }
    this.#hasChanged = true;
    this.#drain();
    for (const backlog of this.#active.values()) {
      backlog.removeEmpty();
      if (!this.#due.has(backlog) && allShardsReady()) this.#rest(backlog);
    }
    this.#isTicking = this.#active.size > 0;
    if (this.#isTicking) loop.after(tickMilliseconds, this.#tick);
  };

  #rest(backlog: GroupBacklog): void {
    const isUnused = backlog.size + backlog.returning + (backlog.crossShard?.backlogs.length ?? 0) === 0;
    // After a withdrawal, an offline member may be the denied session itself, on the shard that it has just left.
    const isServed = isWithdrawn(this.#context.router, backlog.name) ? backlog.hasOnline : backlog.hasMembers;
    if (isUnused && isServed) this.#context.sessions.groups.returns.release(counterpartOf(backlog.name));
    if (isUnused) this.#all.delete(backlog.name.key);
    if (isUnused || !backlog.hasOnline) this.#active.delete(backlog.name.key);
  }
}
