import { allowed, type Decision } from "../auth/mod.ts";
import { assert, type Loop, StripedMap, type StripedPage } from "../base/mod.ts";
import { HookMessage, type HookRunner } from "../hooks/mod.ts";
import type { Router, Subscription } from "../router/mod.ts";
import type { Journal } from "../store/mod.ts";
import { type Dispatcher, PublishOutcome } from "./dispatcher.ts";
import { dropQueued } from "./drop-message.ts";
import { AwaitedClients } from "./awaited-clients.ts";
import { DurableQueue, type RecordedEntry } from "./durable-queue.ts";
import { isReservedClientId, LocalSession } from "./local-session.ts";
import type { LocalRequest, OpenRequest } from "./open-request.ts";
import { ReadAhead } from "./read-ahead.ts";
import { Session } from "./session.ts";
import type { SessionContext } from "./session-context.ts";
import { recordExpiry, recordLeave, recordNoWill, recordOpen } from "./session-records.ts";
import { handOverStored } from "./stored-handover.ts";
import { neverExpires, type SessionSettings } from "./settings.ts";
import { DeniedAction, type Statistics } from "./statistics.ts";
import { restoreSession } from "./move-session.ts";
import type { SessionState } from "./session-state.ts";
import { type ArmedWill, bytesOf, withoutPromises } from "./will.ts";

/** What a {@link SessionRegistry} works with. */
export interface RegistryDependencies {
  readonly router: Router;
  readonly dispatcher: Dispatcher;
  readonly settings: SessionSettings;
  readonly statistics: Statistics;
  readonly hooks: HookRunner;
  readonly loop: Loop;
  readonly journal: Journal;
  /** Messages that stood in the store could not be read. */
  readonly onUnreadable: (session: Session, error: unknown) => void;
  /** A session is about to go to another shard: what is still on its way into it has to be there when this returns. */
  readonly onSurrender: (session: Session) => void;
  /** False until it is known what the sessions of all shards subscribe to. */
  readonly isWhole: () => boolean;
}

/** Milliseconds after which it is looked again whether this machine is still cut off from the others. */
const cutOffMilliseconds = 1000;

/** Milliseconds after which it is looked again whether all shards have been there. */
const comingMilliseconds = 100;

/** Subscriptions of an ending session that are removed at once; those of a larger one are removed in steps of it. */
const subscriptionsAtOnce = 256;

/**
 * All sessions by client id, and the rules of their coming and going: take-over, expiry, wills.
 *
 *     open ----> online ----- leave ----> offline -- open --> online
 *                  |                       |   |
 *                  | expiry 0        will due  expiry over, or open with Clean Start
 *                  v                       |   v
 *                 end <--------------------|- end        a will that still waits is published when its session ends
 *                                          v
 *                                        publish
 */
export class SessionRegistry {
  readonly #sessions = new StripedMap<Session>(({ clientId }) => clientId);
  readonly #local = new Map<string, LocalSession>();
  #stopping = false;
  readonly #dependencies: RegistryDependencies;
  readonly #context: SessionContext;
  readonly awaited: AwaitedClients;
  /** Sessions that go on sending once more has been committed. */
  #held = new Set<Session>();

  constructor(dependencies: RegistryDependencies) {
    this.#dependencies = dependencies;
    this.#context = {
      settings: dependencies.settings,
      statistics: dependencies.statistics,
      hooks: dependencies.hooks,
      now: dependencies.loop.now,
      readAhead: new ReadAhead({
        bytesMax: dependencies.settings.readAheadBytesMax,
        statistics: dependencies.statistics,
        now: dependencies.loop.now,
      }),
      pumpWhenCommitted: (session) => void this.#held.add(session),
      onUnreadable: dependencies.onUnreadable,
      noteFull: (isFull) => dependencies.dispatcher.fullQueues.noteOwn(isFull),
      onTimer: (session) => this.#timer(session),
    };
    this.awaited = new AwaitedClients({
      wheel: dependencies.loop.wheel,
      journal: dependencies.journal,
      context: this.#context,
    });
  }

  /** What all sessions are bound by. */
  get settings(): SessionSettings {
    return this.#dependencies.settings;
  }

  /** Sessions of clients on the network, online or not. */
  get size(): number {
    return this.#sessions.size - this.#local.size;
  }

  /** Sessions of clients inside the process, by client id. */
  get local(): ReadonlyMap<string, LocalSession> {
    return this.#local;
  }

  get(clientId: string): Session | null {
    return this.#sessions.get(clientId) ?? null;
  }

  /** False where a client's new will does not fit beside those of all others, which wait as long as sessions may. */
  hasRoomFor(will: ArmedWill, clientId: string): boolean {
    const { settings, statistics } = this.#dependencies;
    const others = statistics.willBytes + statistics.otherShards.willBytes - bytesOf(this.get(clientId)?.will ?? null);
    return others + bytesOf(will) <= settings.queuedBytesOfAllMax;
  }

  /** The broker stops: what the store has stays there until the next start. */
  stop(): void {
    this.#stopping = true;
  }

  /** Those that {@link size} counts. */
  *clients(): Generator<Session> {
    for (const session of this.#sessions.values()) if (!(session instanceof LocalSession)) yield session;
  }

  /** A page of all sessions that fit, those inside the process included; see `StripedMap.after`. */
  after(clientId: string | null, limit: number, fits: (session: Session) => boolean): StripedPage<Session> {
    return this.#sessions.after(clientId, limit, fits);
  }

  /**
   * Gives the client its session: the one it has, or a new one. A connection that served it until now is told and let
   * go [MQTT-3.1.4-3]; it cannot object. `promises`: CONNACK promises something that the store does not have yet.
   */
  open(request: OpenRequest): { session: Session; present: boolean; promises: boolean } {
    const { clientId, cleanStart } = request;
    const { hooks } = this.#dependencies;
    this.awaited.returned(clientId);
    let session = this.#takeOver(clientId, cleanStart);
    const present = session !== null;
    if (session === null) {
      session = new Session(clientId, this.#context);
      this.#sessions.add(session);
    }
    // [MQTT-3.1.3-9] A return in time: the will that waited is not published. The new CONNECT brings its own, or none.
    session.stopWaiting(this.#dependencies.loop.wheel);
    session.will = request.will;
    session.expirySeconds = Math.min(request.expirySeconds, this.#dependencies.settings.sessionExpirySecondsMax);
    session.writer = request.writer;
    session.permissions = request.permissions;
    session.queueLimits = request.queueLimits ?? this.#dependencies.settings;
    const promises = recordOpen(session, present, this.#dependencies.journal, request.keepAliveSeconds);
    this.#dependencies.statistics.clients++;
    for (const subscription of session.subscriptions.shared) subscription.group?.refresh(subscription);
    const point = present ? hooks.sessionResumed : hooks.sessionCreated;
    if (point !== null) hooks.observe(point, { clientId });
    return { session, present, promises };
  }

  /**
   * Gives a client inside the process its session: the one that it had, or a new one. Hooks are not told, and it counts
   * neither as a client nor as a session. {@link leaveLocal} ends its presence.
   */
  openLocal(request: LocalRequest): LocalSession {
    const { clientId, writer, queueLimits, refusesWhenFull = false, numbersBehind } = request;
    const known = this.#local.get(clientId);
    const session = known ?? new LocalSession(clientId, this.#context);
    assert(session.writer === null, "a client inside the process is connected once");
    if (known === undefined) this.#add(session);
    session.expirySeconds = neverExpires;
    session.writer = writer;
    session.queueLimits = queueLimits;
    recordOpen(session, known !== undefined, this.#dependencies.journal);
    if (known === undefined && session.durable !== null) session.durable.lastSequence = numbersBehind;
    session.durable?.reserve();
    session.rewind();
    session.refusesWhenFull = refusesWhenFull;
    session.leavesOut = request.leavesOut;
    session.noteRoom();
    return session;
  }

  /** The client inside the process has gone: its messages wait. */
  leaveLocal(session: LocalSession): void {
    session.writer = null;
    session.rewind();
    if (this.#stopping) return;
    recordLeave(session);
    session.evict();
    session.durable?.leave();
  }

  #add(session: Session): void {
    this.#sessions.add(session);
    if (session instanceof LocalSession) this.#local.set(session.clientId, session);
  }

  /** A session of the store, before the first client comes. */
  restore(clientId: string, session: number, expirySeconds: number): Session {
    const { log } = this.#dependencies.journal;
    assert(log !== null, "a session comes from a store");
    const restored = new (isReservedClientId(clientId) ? LocalSession : Session)(clientId, this.#context);
    restored.expirySeconds = expirySeconds;
    restored.durable = new DurableQueue(session, this.#dependencies.journal, log, expirySeconds);
    const older = this.get(clientId);
    // Of two sessions of one client one had ended, and the process before others had what it left to its groups.
    if (older !== null && expirySeconds === 0) return restored;
    if (older !== null) older.expirySeconds = 0;
    this.#add(restored);
    return restored;
  }

  /**
   * All that belongs to a restored session is there: its time goes on.
   * @param offlineSince monotonic milliseconds
   */
  resume(session: Session, offlineSince: number): void {
    // At once, so that no group chooses it. A will goes when other shards had time to say what they subscribe to.
    if (session.expirySeconds === 0 && session.will === null) this.end(session);
    else this.#startTimers(session, offlineSince);
  }

  /** Called several times a second. @param now monotonic milliseconds */
  onTick(now: number): void {
    this.#context.readAhead.onTick(now);
  }

  /** More has been committed: sessions that waited for it go on. */
  committed(): void {
    if (this.#held.size === 0) return;
    const held = this.#held;
    this.#held = new Set();
    for (const session of held) session.writer?.pumpLater();
  }

  /** The client's session as it goes on with another connection; null: there is none, or none any more. */
  #takeOver(clientId: string, cleanStart: boolean): Session | null {
    const old = this.get(clientId);
    if (old !== null && this.#dependencies.loop.wheel.now >= Math.min(old.endsAt, old.willAt)) {
      // After a restart the client may come to what was over by then, before the wheel has turned.
      old.unschedule(this.#dependencies.loop.wheel);
      this.#timer(old);
    }
    if (old?.writer) {
      this.#dependencies.statistics.takeovers++;
      const writer = old.writer;
      const { hooks } = this.#dependencies;
      if (hooks.sessionTakenOver !== null) hooks.observe(hooks.sessionTakenOver, { clientId });
      this.#detach(old, cleanStart ? "end" : "resume");
      writer.takenOver();
    }
    const session = this.get(clientId);
    // [MQTT-3.1.2-4]
    if (session === null || !cleanStart) return session;
    this.#tellDiscarded(clientId, "cleanStart");
    this.end(session);
    return null;
  }

  /**
   * Gives up the client's session, because another shard goes on with it; its connection is told and let go. It still
   * takes what is delivered to it, until its subscriptions are taken off it. Answers null where nothing is to go on.
   */
  surrender(clientId: string, cleanStart: boolean): Session | null {
    this.awaited.returned(clientId);
    const wasOnline = this.get(clientId)?.online === true;
    const session = this.#takeOver(clientId, cleanStart);
    if (session === null) return null;
    this.#dependencies.onSurrender(session);
    if (wasOnline) this.#startTimers(session, this.#dependencies.loop.now());
    session.rewind();
    session.unschedule(this.#dependencies.loop.wheel);
    session.durable?.leave();
    this.#sessions.delete(session);
    return session;
  }

  /**
   * Records that the session goes to the shard with this index: where the store knows it, everything that another shard
   * needs is recorded then.
   */
  handOver(session: Session, shardIndex: number): void {
    const { durable, expirySeconds, endsAt } = session;
    if (durable === null) return;
    recordExpiry(session);
    const offline = endsAt === Infinity ? this.#dependencies.loop.now() : endsAt - expirySeconds * 1000;
    const offlineSince = durable.log.time.storedOf(offline);
    const { session: number, sentTo, unsureCount: quota } = durable;
    durable.log.handedOver(number, { offlineSince, sentTo, quota, shardIndex });
    if (session.will === null) recordNoWill(session);
  }

  /** Takes in a session that another shard has given up; its client is not connected yet. */
  adopt(state: SessionState): Session {
    const session = new Session(state.clientId, this.#context);
    const { log } = this.#dependencies.journal;
    if (state.stored !== null && log !== null) {
      session.durable = DurableQueue.from(state.stored, this.#dependencies.journal, log);
    }
    this.#sessions.add(session);
    restoreSession(session, state, this.#dependencies.router, this.#dependencies.loop.now());
    if (log !== null && log.shardIndex !== null) this.handOver(session, log.shardIndex);
    session.schedule(this.#dependencies.loop.wheel);
    return session;
  }

  /**
   * Looks at what a shard that has crashed had recorded behind the session's own messages while that was on its way
   * there. Messages to shared groups wait from now on; the others have come here as well, and are deleted.
   * @param onFound records what is to be safe together with that
   */
  async findRecorded(session: Session, onFound: () => void): Promise<void> {
    const { journal } = this.#dependencies;
    // What this shard has recorded there itself, and deleted again, is not to be found.
    await journal.settled();
    const found = await this.readRecorded(session, session.durable?.lastSequence ?? 0);
    // One that has ended meanwhile has taken its queue with it.
    if (this.#sessions.get(session.clientId) === session) session.durable?.takeRecorded(found);
    onFound();
    // Whoever reads the queue next must not find what was deleted.
    await journal.settled();
  }

  /** The entries of the session's queue behind a sequence; none if they cannot be read. */
  async readRecorded(session: Session, after: number): Promise<readonly RecordedEntry[]> {
    try {
      return (await session.durable?.readBehind(after)) ?? [];
    } catch (error) {
      this.#dependencies.onUnreadable(session, error);
      return [];
    }
  }

  /** The session's connection is over. Its will is still armed where it is to be published. */
  leave(session: Session): void {
    this.#detach(session, "wait");
  }

  /** Ends a session: publishes a will that waits, and forgets everything. */
  end(session: Session): void {
    session.unschedule(this.#dependencies.loop.wheel);
    if (this.#sessions.get(session.clientId) === session) this.#sessions.delete(session);
    const isLocal = session instanceof LocalSession;
    if (isLocal) {
      this.#local.delete(session.clientId);
      // Nobody is refused any more because of it.
      session.refusesWhenFull = false;
      session.noteRoom();
    }
    if (session.writer !== null) {
      session.writer = null;
      if (!isLocal) this.#dependencies.statistics.clients--;
    }
    // Nothing is delivered to it from now on: neither its will nor what it leaves to its groups comes back.
    session.expirySeconds = 0;
    const { durable } = session;
    const kept = durable !== null && session.subscriptions.hasShared ? durable.messages : 0;
    if (kept === 0) durable?.log.ended(durable.session);
    // Until others have what it leaves: after a crash it is to end, and not to live beside the client's next session.
    else durable?.log.session(durable.session, session.clientId, 0);
    this.#unsubscribeAll(session);
    this.#publishWill(session);
    this.#dependencies.dispatcher.redispatch(
      session.takeShared(() => true),
      session,
    );
    dropQueued(this.#dependencies, session.clientId, session.queued - kept);
    session.clear();
    if (durable !== null && kept > 0) void this.#endAfterHandover(session, durable);
  }

  #tellDiscarded(clientId: string, cause: "cleanStart" | "disconnected"): void {
    const { hooks } = this.#dependencies;
    if (hooks.sessionDiscarded !== null) hooks.observe(hooks.sessionDiscarded, { clientId, cause });
  }

  #unsubscribeAll(session: Session): void {
    const { subscriptions } = session;
    const many = subscriptions.size > subscriptionsAtOnce;
    // A group must not choose a member that is no more; subscriptions of its own can wait their turn.
    for (const subscription of many ? subscriptions.shared : subscriptions) {
      this.#dependencies.router.unsubscribe(subscription);
    }
    if (!many) return;
    const rest = subscriptions[Symbol.iterator]();
    this.#dependencies.loop.workLater(() => this.#unsubscribeSome(rest));
  }

  /** True when nothing is left. */
  #unsubscribeSome(rest: Iterator<Subscription>): boolean {
    for (let count = 0; count < subscriptionsAtOnce; count++) {
      const next = rest.next();
      if (next.done === true) return true;
      if (next.value.group === null) this.#dependencies.router.unsubscribe(next.value);
    }
    return false;
  }

  /**
   * Takes the connection off a session. `then` says what follows: the client is `wait`ed for, another connection
   * `resume`s the session, or it is about to `end`.
   */
  #detach(session: Session, then: "wait" | "resume" | "end"): void {
    session.writer = null;
    this.#dependencies.statistics.clients--;
    if (session.expirySeconds === 0) {
      this.#tellDiscarded(session.clientId, then === "end" ? "cleanStart" : "disconnected");
      this.end(session);
      return;
    }
    for (const subscription of session.subscriptions.shared) subscription.group?.refresh(subscription);
    const will = session.will;
    // MQTT 5.0 section 3.1.3.2.2; a take-over ends the connection like anything else does.
    if (will !== null && will.delaySeconds === 0 && !this.#isCutOff(session)) this.#publishWill(session);
    if (then !== "wait") return;
    this.#handOverShared(session);
    recordLeave(session);
    session.evict();
    this.#handOverStored(session);
    this.#startTimers(session, this.#dependencies.loop.now());
  }

  #startTimers(session: Session, offlineSince: number): void {
    const { expirySeconds, will } = session;
    const endsAt = expirySeconds === neverExpires ? Infinity : offlineSince + expirySeconds * 1000;
    session.waitFor(endsAt, will === null ? Infinity : offlineSince + will.delaySeconds * 1000);
    session.schedule(this.#dependencies.loop.wheel);
  }

  /** What the member of a shared group did not acknowledge goes to the next one, where one is there to take it. */
  #handOverShared(session: Session): void {
    if (!session.subscriptions.hasShared) return;
    this.#dependencies.dispatcher.redispatch(
      session.takeShared((group) => group.hasOnline),
      session,
    );
  }

  /** What the store has of a session's shared subscriptions, once its client is gone. */
  #handOverStored(session: Session): void {
    const { durable } = session;
    if (this.#stopping || durable === null) return;
    const absence = durable.leave();
    if (durable.messages === 0 || !session.subscriptions.hasShared) return;
    // Two at a time would hand over, and let go of, the same messages: bodies that other queues still hold would go.
    const goesOn = (): boolean => !this.#stopping && session.writer === null && durable.absences === absence;
    handOverStored(session, durable, { ...this.#dependencies, goesOn }).catch((error: unknown) => {
      if (!this.#stopping) this.#dependencies.onUnreadable(session, error);
    });
  }

  /** The store forgets an ended session when others have what it leaves to its groups. */
  async #endAfterHandover(session: Session, durable: DurableQueue): Promise<void> {
    try {
      await handOverStored(session, durable, { ...this.#dependencies, goesOn: () => true });
    } catch (error) {
      this.#dependencies.onUnreadable(session, error);
    }
    durable.log.ended(durable.session);
    dropQueued(this.#dependencies, session.clientId, durable.messages);
    this.#dependencies.journal.commit();
  }

  #timer(session: Session): void {
    const { loop, isWhole } = this.#dependencies;
    const now = loop.now();
    if (session.will !== null && !isWhole()) {
      // Sessions of shards that are still to come would miss it.
      session.schedule(loop.wheel, now + comingMilliseconds);
      return;
    }
    // [MQTT-3.1.2-8] Whichever comes first: the delay, or the session's end.
    if (now >= session.endsAt) {
      const { hooks, statistics } = this.#dependencies;
      statistics.sessionsExpired++;
      if (hooks.sessionExpired !== null) hooks.observe(hooks.sessionExpired, { clientId: session.clientId });
      this.end(session);
      return;
    }
    if (now >= session.willAt) {
      if (this.#isCutOff(session)) {
        // It stays due: a client that is back before the next look does not take it back.
        session.schedule(loop.wheel, Math.min(session.endsAt, now + cutOffMilliseconds));
        return;
      }
      session.waitFor(session.endsAt, Infinity);
      this.#publishWill(session);
    }
    session.schedule(this.#dependencies.loop.wheel);
  }

  /**
   * True while nobody away would get the session's will from here. Another machine may have the session by now, which
   * publishes it then.
   */
  #isCutOff({ durable }: Session): boolean {
    return durable !== null && this.#dependencies.journal.isCutOff;
  }

  /** [MQTT-3.1.2-10] Published once, then gone. */
  #publishWill(session: Session): void {
    const will = session.will;
    if (will === null) return;
    session.will = null;
    const decision =
      session.permissions === null ? allowed : session.permissions.mayPublish(will.publication.topic.name);
    if (decision === allowed) this.#sendWill(session, will);
    else if (decision instanceof Promise) void decision.then((later) => this.#judgedWill(session, will, later));
    else this.#judgedWill(session, will, decision);
  }

  /** The rules may have changed since the CONNECT that brought the will. */
  #judgedWill(session: Session, will: ArmedWill, decision: Decision): void {
    if (decision.allowed) {
      this.#sendWill(session, will);
      return;
    }
    recordNoWill(session);
    const { denied } = this.#dependencies.statistics;
    denied[DeniedAction.will] = (denied[DeniedAction.will] as number) + 1;
  }

  #sendWill(session: Session, will: ArmedWill): void {
    recordNoWill(session);
    this.#dependencies.statistics.willsPublished++;
    const { publication } = will;
    // Its expiry counts from now (section 3.1.3.2.4), not from the CONNECT that brought it.
    publication.receivedAt = this.#dependencies.loop.now();
    const topic = this.#dependencies.router.topics.findName(publication.topic.name);
    const { dispatcher, journal } = this.#dependencies;
    // At QoS 2 nobody would hear of it before the store has it, and that may take hours.
    if (publication.qos === 2 && journal.refuses) publication.qos = 1;
    // Nothing of it can be kept, and nobody can send a will again: who is connected hears of it nevertheless.
    if (dispatcher.publish(publication, topic, "take") === PublishOutcome.storeRefused) {
      dispatcher.publish(withoutPromises(publication), topic, "take");
    }
    const { hooks } = this.#dependencies;
    if (hooks.willPublished === null) return;
    const message = new HookMessage(publication, null);
    hooks.observe(hooks.willPublished, { clientId: publication.publisherId, message }, message);
  }
}
