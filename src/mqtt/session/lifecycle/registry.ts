import { assert, heapCost, MemoryUse, StripedMap, type StripedPage } from "../../../foundation/base/mod.ts";
import { clientFields } from "../../../foundation/protocol/mod.ts";
import { dropQueued } from "../delivery/drop-message.ts";
import { AwaitedClients } from "./awaited-clients.ts";
import { type DiscardCause, DiscardLog } from "./discard-log.ts";
import { DurableQueue } from "../stored/durable-queue.ts";
import { BacklogQueue, isBacklogId } from "../groups/backlog-queue.ts";
import { Backlogs } from "../groups/backlogs.ts";
import { GroupDelivery } from "../groups/group-delivery.ts";
import { MemberReturns } from "../groups/member-returns.ts";
import { FillingQueues } from "../limits/filling-queues.ts";
import { SharedCopies } from "../limits/shared-copies.ts";
import { isReservedClientId, LocalSession } from "../local/local-session.ts";
import { isPartitioned, OfflineDeadlines } from "./offline-deadlines.ts";
import type { OpenRequest } from "./open-request.ts";
import { ReadAhead } from "../stored/read-ahead.ts";
import { TailCache } from "../stored/tail-cache.ts";
import { SendOrder } from "../queue/send-order.ts";
import { Session } from "../session.ts";
import type { SessionContext, ShardServices } from "../session-context.ts";
import { recordHandoff, recordLastWill, recordLeave, recordNoWill, recordOpen } from "./session-records.ts";
import { UnfinishedReplays } from "./unfinished-replays.ts";
import { sessionUser } from "./session-user.ts";
import { neverExpires, type SessionSettings } from "../settings.ts";
import { restoreSession } from "./move-session.ts";
import type { SessionState } from "../session-state.ts";
import { SweepScheduler } from "../expiry/sweep-scheduler.ts";
import { WillPublisher } from "../wills/will-publisher.ts";
import { type ArmedWill, bytesOf } from "../wills/will.ts";
import type { ClientWriter } from "../delivery/client-writer.ts";
import type { LocalClientOptions } from "../local/local-client.ts";
import type { Mailbox } from "../queue/mailbox.ts";

/** The pause between two searches for queues that can free memory. */
const searchPauseMilliseconds = 2000;

/** Dependencies of {@link SessionRegistry}. */
export interface RegistryDependencies extends ShardServices {
  /** Called when queued messages cannot be read from the store. */
  readonly onUnreadable: (mailbox: Mailbox, error: unknown) => void;
  /** Called before a handoff. Must deliver all pending messages to the session before it returns. */
  readonly onSurrender: (session: Session) => void;
  /** Called before this shard responds to another shard's claim, while the client's session is unchanged. */
  readonly onClaimed?: (clientId: string, session: Session | null) => void;
  /** Returns false until the subscriptions of all shards are known. */
  readonly allShardsReady: () => boolean;
}

/** Sessions that one tick searches. */
const sessionsPerTick = 4096;

/** Subscriptions of an ending session that are removed per step. */
const subscriptionsPerStep = 256;

/** The will of a connection that was taken over counts with that connection, so that its successor's will has room. */
class StandIn extends Session {
  override get isStandIn(): boolean {
    return true;
  }

  protected override countWill(): void {}
}

/**
 * All sessions by client identifier, and their lifecycle: takeover, expiry and wills.
 *
 *     open ----> online ----- leave ----> offline -- open --> online
 *                  |                       |   |
 *                  | expiry 0        will due  expiry over, or open with Clean Start
 *                  v                       |   v
 *                 end <--------------------|- end        a pending will is published when its session ends
 *                                          v
 *                                        publish
 */
export class SessionRegistry {
  /** The sum of `Session.heapBytes`. */
  heapBytes = 0;
  readonly #sessions = new StripedMap<Session>(({ clientId }) => clientId);
  readonly #local = new Map<string, LocalSession>();
  #stopping = false;
  readonly #context: SessionContext;
  readonly awaited: AwaitedClients;
  readonly deadlines: OfflineDeadlines;
  readonly wills: WillPublisher;
  readonly filling: FillingQueues = new FillingQueues();
  readonly #discardLog: DiscardLog;
  /** Sessions that resume sending after the next commit. */
  readonly #held = new Set<Mailbox>();
  /** Clients whose stored session has ended, each with the handle of that event until it is committed. */
  readonly #ending = new Map<string, number>();
  readonly groups: { readonly delivery: GroupDelivery; readonly backlogs: Backlogs; readonly returns: MemberReturns };
  /** When the queues are searched next. */
  #searchAt = 0;
  /** The queues that the current search has not visited yet. */
  #search: Iterator<Session> | null = null;

  constructor(dependencies: RegistryDependencies) {
    this.wills = new WillPublisher(dependencies);
    this.#discardLog = new DiscardLog(dependencies.hooks.logger, dependencies.loop.now);
    this.#context = {
      ...dependencies,
      sessions: this,
      now: dependencies.loop.now,
      overflow: dependencies.dispatcher.overflow,
      order: new SendOrder(dependencies.journal),
      withWaitingQos0: new Set(),
      readAhead: new ReadAhead(dependencies.settings.readAheadBytesMax, dependencies.statistics, dependencies.loop.now),
      tails: new TailCache(dependencies.settings.queueCacheBytesMax, dependencies.statistics.memory),
      copies: new SharedCopies(dependencies.statistics),
      filling: this.filling,
      replays: new UnfinishedReplays(dependencies.dispatcher.retained),
      totals: { excessSentBytes: 0, waitingQos0: 0 },
      pumpWhenCommitted: (session) => void this.#held.add(session),
      boundJobWaits: new WeakMap(),
      sweeps: new SweepScheduler(dependencies.loop),
      storeOnly: { name: { sequence: 0, handle: 0, body: 0 } },
    };
    const backlogs = new Backlogs(this.#context);
    const delivery = new GroupDelivery(this.#context, backlogs);
    this.groups = { backlogs, delivery, returns: new MemberReturns(this.#context, backlogs) };
    dependencies.router.onGroupChanged = (group, where) => backlogs.membersChanged(group, where);
    dependencies.dispatcher.groups = delivery;
    this.deadlines = new OfflineDeadlines(this.#context);
    this.awaited = new AwaitedClients(this.#context);
  }

  /** True after {@link stop}. */
  get isStopping(): boolean {
    return this.#stopping;
  }

  /** The settings shared by all sessions. */
  get settings(): SessionSettings {
    return this.#context.settings;
  }

  /** True while sweeps of queues wait for the store. */
  get isSweeping(): boolean {
    return this.#context.sweeps.isReading;
  }

  /** Number of sessions of network clients, online or offline. */
  get size(): number {
    return this.#sessions.size - this.#local.size;
  }

  /** Sessions of in-process clients, by client identifier. */
  get local(): ReadonlyMap<string, LocalSession> {
    return this.#local;
  }

  get(clientId: string): Session | null {
    return this.#sessions.get(clientId) ?? null;
  }

  /** Returns the user to whom the client's session or stored will on this shard belongs, or null. */
  userOf(clientId: string): string | null {
    const session = this.get(clientId) ?? this.awaited.get(clientId);
    return session === null ? null : sessionUser(session);
  }

  /** Returns false if the client's new will would exceed the memory limit for all wills. */
  hasRoomFor(will: ArmedWill, clientId: string): boolean {
    const { settings, statistics } = this.#context;
    const others = statistics.willBytes + statistics.otherShards.willBytes - bytesOf(this.get(clientId)?.will ?? null);
    return others + bytesOf(will) <= settings.queuedBytesOfAllMax;
  }

  /** Prepares for shutdown: stored messages stay in their queues until the next start. */
  stop(): void {
    this.#stopping = true;
    this.wills.stop();
    this.#context.sweeps.stop();
  }

  /** Iterates over the sessions of network clients. */
  *clients(): Generator<Session> {
    for (const session of this.#sessions.values()) if (!(session instanceof LocalSession)) yield session;
  }

  /** Iterates over the queues for network clients: their sessions, and the backlogs of shared groups. */
  *queues(): Generator<Session> {
    yield* this.clients();
    for (const { queues } of this.groups.backlogs.all.values()) yield* queues;
  }

  /** Returns a page of matching sessions, including in-process sessions; see `StripedMap.after`. */
  after(clientId: string | null, limit: number, matches: (session: Session) => boolean): StripedPage<Session> {
    return this.#sessions.after(clientId, limit, matches);
  }

  /**
   * Resumes or creates the client's session, and closes any connection that was using it [MQTT-3.1.4-3]. In the result,
   * `promises` is true if CONNACK must wait for a commit.
   */
  open(request: OpenRequest): { session: Session; present: boolean; promises: boolean } {
    const { clientId, cleanStart } = request;
    const { hooks } = this.#context;
    this.awaited.publishIfDue(clientId);
    this.awaited.returned(clientId);
    let session = this.#takeOver(clientId, cleanStart, request.denied ?? "clean_start");
    this.wills.returned(clientId);
    const present = session !== null;
    if (session === null) {
      session = new Session(clientId, this.#context);
      this.#add(session);
    }
    // [MQTT-3.1.3-9] Reconnecting in time cancels the pending will. The new CONNECT replaces it.
    session.waitFor(Infinity, Infinity);
    session.will = request.will;
    session.claimedAt = Math.max(session.claimedAt, request.claimedAt ?? 0);
    session.hasPublished = false;
    session.expirySeconds = Math.min(request.expirySeconds, this.#context.settings.sessionExpirySecondsMax);
    session.writer = request.writer;
    session.lastConnection = "";
    this.#charge(session, heapCost.session + clientId.length + (request.userName?.length ?? 0));
    session.lostMessages = 0;
    session.permissions = request.permissions;
    session.queueLimits = request.queueLimits ?? this.#context.settings;
    const { journal } = this.#context;
    // [MQTT-3.1.2-4] A crash must not restore a session that the client has discarded.
    const discards = this.isEnding(clientId) && journal.canCommit;
    const promises = recordOpen(session, present, request) || discards;
    if (discards && journal.log !== null) journal.log.ticket ||= journal.pending;
    this.#countClient(session, 1);
    for (const subscription of session.subscriptions.shared) this.#context.router.refresh(subscription);
    const point = present ? hooks.sessionResumed : hooks.sessionCreated;
    if (point !== null) hooks.observe(point, clientFields(clientId));
    return { session, present, promises };
  }

  /** Discards the session of a connected client, and gives the same connection an empty session. */
  renew(session: Session, request: OpenRequest): Session {
    assert(session.writer === request.writer, "only the session's own connection renews it");
    session.will = null;
    this.#notifyDiscarded(session.clientId, "cleanStart");
    this.discard(session, request.denied ?? "clean_start");
    return this.open(request).session;
  }

  /**
   * Resumes or creates the session of an in-process client. No hooks run, and the statistics count neither the client
   * nor the session. Call {@link leaveLocal} to disconnect. A new session's message numbers follow `numberBase`.
   */
  openLocal(options: LocalClientOptions, writer: ClientWriter, numberBase: number): LocalSession {
    const { clientId, queueLimits, refusesWhenFull = false, filtersOut = () => false } = options;
    const known = this.#local.get(clientId);
    const session = known ?? new LocalSession(clientId, this.#context);
    assert(session.writer === null, "in-process client is already connected");
    if (known === undefined) this.#add(session);
    session.expirySeconds = neverExpires;
    session.writer = writer;
    session.queueLimits = queueLimits;
    recordOpen(session, known !== undefined);
    if (known === undefined) session.durable?.continueAfter(numberBase);
    session.durable?.reserve();
    session.rewind();
    session.refusesWhenFull = refusesWhenFull;
    session.filtersOut = filtersOut;
    session.noteRoom();
    return session;
  }

  /** Disconnects an in-process client. Its messages stay queued. */
  leaveLocal(session: LocalSession): void {
    session.writer = null;
    session.rewind();
    if (this.#stopping) return;
    recordLeave(session);
    session.evict();
    session.durable?.leave();
  }

  #add(session: Session): void {
    // A restored session can replace an older session with the same key.
    const isNew = session.tenant !== null && this.get(session.clientId) === null;
    if (isNew) this.#context.statistics.tenants.count(session.tenant, "sessions", 1);
    this.#sessions.add(session);
    this.#charge(session);
    if (session instanceof LocalSession) this.#local.set(session.clientId, session);
  }

  #remove(session: Session): void {
    this.#sessions.delete(session);
    this.#charge(session, 0);
    this.#context.statistics.tenants.count(session.tenant, "sessions", -1);
  }

  #charge(session: Session, bytes = heapCost.session + session.clientId.length + session.lastConnection.length): void {
    this.heapBytes += bytes - session.heapBytes;
    session.heapBytes = bytes;
  }

  #countClient({ tenant }: Session, change: 1 | -1): void {
    const { statistics } = this.#context;
    statistics.clients += change;
    if (tenant !== null) statistics.tenantClients += change;
    statistics.tenants.count(tenant, "clients", change);
  }

  /** Restores a stored session at startup. */
  restore(clientId: string, session: number, expirySeconds: number): Session {
    const { log } = this.#context.journal;
    assert(log !== null, "restoring a session requires a store");
    const kind = isBacklogId(clientId) ? BacklogQueue : isReservedClientId(clientId) ? LocalSession : Session;
    const restored = new kind(clientId, this.#context);
    restored.expirySeconds = expirySeconds;
    restored.durable = new DurableQueue(session, this.#context, log, expirySeconds);
    if (restored instanceof BacklogQueue) return restored;
    const older = this.get(clientId);
    // A client has two stored sessions if one had ended and the process stopped before redelivering its shared
    // subscription messages.
    if (older !== null && expirySeconds === 0) return restored;
    if (older !== null) older.expirySeconds = 0;
    this.#add(restored);
    return restored;
  }

  /**
   * Starts the timers of a fully restored session.
   * @param offlineSince monotonic milliseconds
   */
  resume(session: Session, offlineSince: number): void {
    if (session.queued > 0) session.queueRestored();
    this.filling.grown(session);
    if (session instanceof BacklogQueue) return this.groups.backlogs.restore(session);
    // End it immediately, so that no shared group chooses it. A will must wait for the other shards' subscriptions.
    if (session.expirySeconds === 0 && session.will === null) this.end(session);
    else this.#startTimers(session, offlineSince);
  }

  /** Called several times a second. @param now monotonic milliseconds */
  onTick(now: number): void {
    this.deadlines.onTick();
    this.#discardLog.flush();
    this.wills.onStoreChanged();
    this.#context.readAhead.onTick(now);
    this.#context.tails.onTick(now);
    if (now >= this.#searchAt) this.#searchQueues(now);
    this.#context.sweeps.onTick();
    // QoS 0 messages stop waiting for a commit or a read when the store fails.
    for (const { writer } of this.#context.withWaitingQos0) if (writer?.congested === false) writer.pumpLater();
  }

  #searchQueues(now: number): void {
    if (this.#context.statistics.memory.hasRoom(MemoryUse.cache)) return;
    const rest = (this.#search ??= this.queues());
    for (let count = 0; count < sessionsPerTick; count++) {
      const next = rest.next();
      if (next.done === true) {
        this.#search = null;
        this.#searchAt = now + searchPauseMilliseconds;
        return;
      }
      next.value.rest();
    }
  }

  /** Resumes the sessions that were waiting for a commit. */
  committed(): void {
    this.wills.onStoreChanged();
    if (this.#ending.size > 0)
      for (const [id, handle] of this.#ending) if (this.#context.journal.isSafe(handle)) this.#ending.delete(id);
    if (this.#held.size === 0) return;
    for (const { writer } of this.#held) writer?.pumpLater();
    this.#held.clear();
  }

  /** Detaches the client's session from any previous connection. Returns null if there is no session to resume. */
  #takeOver(clientId: string, cleanStart: boolean, cause: DiscardCause = "clean_start"): Session | null {
    const old = this.get(clientId);
    // A restored session without an expiry interval queues nothing, and only waits for its will to be published.
    const hasEnded = old?.expirySeconds === 0 && old.endsAt < Infinity;
    if (old !== null && (hasEnded || this.#context.loop.wheel.now >= Math.min(old.endsAt, old.willAt))) {
      // After a restart, the client may reconnect before the timer wheel has fired an overdue timer.
      old.unschedule();
      this.deadlines.run(old);
    }
    if (old?.writer) {
      this.#context.statistics.takeovers++;
      const writer = old.writer;
      const { hooks } = this.#context;
      if (hooks.sessionTakenOver !== null) hooks.observe(hooks.sessionTakenOver, clientFields(clientId));
      writer.live?.leave(old);
      this.#detach(old, cleanStart ? "end" : "resume");
      writer.takenOver({ cleanStart });
    }
    const session = this.get(clientId);
    // [MQTT-3.1.2-4]
    if (session === null || !cleanStart) return session;
    if (session.will?.hasGrace === true) this.wills.cancel(session);
    this.#notifyDiscarded(clientId, "cleanStart");
    this.discard(session, cause);
    return null;
  }

  /**
   * Releases the client's session for a handoff to another shard, and closes its connection. The session accepts
   * deliveries until its subscriptions are removed. Returns null if there is no session to hand off.
   */
  surrender(clientId: string, cleanStart: boolean): Session | null {
    this.awaited.returned(clientId);
    this.#context.onClaimed?.(clientId, this.get(clientId));
    const wasOnline = this.get(clientId)?.online === true;
    const session = this.#takeOver(clientId, cleanStart);
    if (session === null) return null;
    if (session instanceof LocalSession) session.liftLimits();
    this.#local.delete(clientId);
    this.#context.onSurrender(session);
    if (wasOnline) this.#startTimers(session, this.#context.loop.now());
    session.rewind();
    session.unschedule();
    session.durable?.leave();
    this.#remove(session);
    return session;
  }

  /**
   * Returns an unregistered session for a connection that keeps publishing after a takeover. It gets the will that the
   * takeover would publish, because the will must follow the connection's messages.
   */
  standInFor(session: Session, { isResumed }: { readonly isResumed: boolean }): Session {
    const standIn = new StandIn(session.clientId, this.#context);
    const { will, durable } = session;
    standIn.claimedAt = session.claimedAt;
    standIn.hasPublished = session.hasPublished;
    standIn.permissions = session.permissions;
    standIn.expirySeconds = session.expirySeconds;
    if (will === null || (isResumed && will.delaySeconds > 0)) return standIn;
    standIn.will = session.takeWill();
    if (durable?.hasWill === true) recordLastWill(will, durable.log, 0);
    recordNoWill(session);
    return standIn;
  }

  /** Adopts a session handed off by another shard. Its client is not connected yet. */
  adopt(state: SessionState): Session {
    const session = new (isReservedClientId(state.clientId) ? LocalSession : Session)(state.clientId, this.#context);
    const { log } = this.#context.journal;
    if (state.stored !== null && log !== null) {
      session.durable = DurableQueue.from(state.stored, this.#context, log);
    }
    this.#add(session);
    restoreSession(session, state, this.#context.router, this.#context.loop.now());
    if (log !== null && log.shardIndex !== null) recordHandoff(session, log.shardIndex);
    session.schedule();
    this.filling.grown(session);
    return session;
  }

  /** Removes a restored session from memory without recording anything. */
  unload(session: Session): void {
    if (this.#local.get(session.clientId) === session) this.#local.delete(session.clientId);
    if (this.get(session.clientId) === session) this.#remove(session);
    for (const subscription of session.subscriptions) this.#context.router.unsubscribe(subscription);
    session.clear();
  }

  /** True if a stored session of the client has ended, and a crash could still bring it back. */
  isEnding(clientId: string): boolean {
    return this.#ending.has(clientId);
  }

  /** Detaches the session's closed connection. A will that is still set will be published. */
  leave(session: Session): void {
    this.#detach(session, "wait");
  }

  /** Logs why a session ends, and ends it. */
  discard(session: Session, cause: DiscardCause): void {
    this.#discardLog.note(session, cause);
    this.end(session);
  }

  /** Ends a session: publishes its pending will and discards all of its state. */
  end(session: Session): void {
    session.unschedule();
    if (this.#sessions.get(session.clientId) === session) this.#remove(session);
    else this.#charge(session, 0);
    const isLocal = session instanceof LocalSession;
    if (isLocal) {
      this.#local.delete(session.clientId);
      // Stop rejecting publishers because of this queue.
      session.refusesWhenFull = false;
      session.noteRoom();
    }
    if (session.writer !== null) {
      session.writer = null;
      if (!isLocal) this.#countClient(session, -1);
    }
    // Stop deliveries, so that the session receives neither its own will nor the messages that it redistributes.
    session.expirySeconds = 0;
    const { durable } = session;
    const kept = this.groups.returns.unread(session);
    if (durable !== null) this.#ending.set(session.clientId, durable.log.nextHandle);
    if (kept === 0) durable?.log.ended(durable.session);
    // Keep the record with expiry 0 until the shared messages are redelivered. After a crash, the session then ends
    // instead of coexisting with the client's next session.
    else durable?.log.session(durable.session, session.clientId, 0);
    this.#unsubscribeAll(session);
    this.wills.publish(session);
    this.groups.returns.ended(session);
    dropQueued(this.#context, session.clientId, session.queued - kept);
    session.clear();
  }

  #notifyDiscarded(clientId: string, cause: "cleanStart" | "disconnected"): void {
    const { hooks } = this.#context;
    if (hooks.sessionDiscarded !== null) hooks.observe(hooks.sessionDiscarded, { ...clientFields(clientId), cause });
  }

  #unsubscribeAll(session: Session): void {
    const { subscriptions } = session;
    const many = subscriptions.size > subscriptionsPerStep;
    // Leave shared groups immediately, so that none chooses this session. Other subscriptions can be removed later.
    for (const subscription of many ? subscriptions.shared : subscriptions) {
      this.#context.router.unsubscribe(subscription);
    }
    if (session.tenant !== null) this.#context.statistics.tenants.changed?.add(session.tenant);
    if (!many) return;
    if (session.tenant !== null) {
      // The client may subscribe again at once, so its quota cannot wait for the removal.
      for (const one of subscriptions) if (one.group === null) this.#context.router.countForTenant(one, -1);
    }
    const rest = subscriptions[Symbol.iterator]();
    this.#context.loop.workLater(() => {
      for (let count = 0; count < subscriptionsPerStep; count++) {
        const next = rest.next();
        if (next.done === true) return true;
        if (next.value.group !== null) continue;
        // The tenant's usage has been reduced in advance.
        this.#context.router.countForTenant(next.value, 1);
        this.#context.router.unsubscribe(next.value);
      }
      return false;
    });
  }

  /**
   * Detaches the connection from a session.
   * @param then `wait` for the client to reconnect, `resume` on another connection, or `end` the session
   */
  #detach(session: Session, then: "wait" | "resume" | "end"): void {
    session.disconnect();
    this.#countClient(session, -1);
    this.wills.disconnected(session);
    if (session.expirySeconds === 0) {
      this.#notifyDiscarded(session.clientId, then === "end" ? "cleanStart" : "disconnected");
      this.end(session);
      return;
    }
    for (const subscription of session.subscriptions.shared) this.#context.router.refresh(subscription);
    const will = session.will;
    // MQTT 5.0 section 3.1.3.2.2. A takeover counts as the end of the connection.
    if (will !== null && will.delaySeconds === 0 && !isPartitioned(session)) this.wills.publish(session);
    if (then === "resume") this.groups.returns.takenOver(session);
    if (then !== "wait") return;
    this.groups.returns.offline(session);
    recordLeave(session);
    session.evict();
    session.durable?.leave();
    this.#startTimers(session, this.#context.loop.now());
  }

  #startTimers(session: Session, offlineSince: number): void {
    this.#charge(session);
    this.deadlines.start(session, offlineSince);
  }
}
