// Publishes wills, each before any message of a later connection of its client, or not at all. With several shards,
// `WillOrder` extends this order to all of them; see docs/internals/session-handoff.md.
import { within } from "../../../foundation/base/mod.ts";
import { allowed, type Decision, type Permissions } from "../../../security/authentication/mod.ts";
import { HookMessage } from "../../hooks/mod.ts";
import { clientFields, tenantOf } from "../../../foundation/protocol/mod.ts";
import { decodeLastConnection, decodeSender, type Publication } from "../../../storage/store/mod.ts";
import { discardOf, noteDiscarded, revokedWill } from "../delivery/discards.ts";
import { PublishOutcome } from "../delivery/dispatcher.ts";
import { recordNoWill } from "../lifecycle/session-records.ts";
import type { Session } from "../session.ts";
import { DeniedAction } from "../statistics.ts";
import { WillGate } from "./will-gate.ts";
import type { DueWill, WillPeers } from "./will-peers.ts";
import type { ArmedWill } from "./will.ts";
import type { ShardServices } from "../session-context.ts";

/**
 * Returns true if a user has been removed. Never rejects. `listener` is null if it is unknown. For
 * `isListed`, see `LastConnection`.
 */
export type RemovedUserCheck = (
  userName: string,
  tenant: string | undefined,
  listener: string | null,
  login?: { readonly isListed?: boolean },
) => boolean | Promise<boolean>;

/** Applies the rule engine to due wills. */
export interface WillCheck {
  /**
   * Returns the message to publish, or null to discard the will. Never rejects.
   * @param lastConnection the encoded last connection of a restored will, which may be empty; otherwise null
   */
  apply(will: Publication, lastConnection: string | null): Publication | null | Promise<Publication | null>;
}

/**
 * * `announced`: waits for objections from other shards.
 * * `authorizing`: waits for the user database, the access rules or the rule engine, which may have changed, and
 *   then for the earlier changes of its retained message.
 * * `held`: a QoS 2 will that waits until this node can commit again. Published now, it would reach subscribers
 *   although its removal from the store may never be committed, and the slot's next owner would publish it again.
 * * `ended`: published or discarded.
 */
type WillState = "announced" | "authorizing" | "held" | "ended";

interface PendingWill extends DueWill {
  state: WillState;
  /** The message after the rule engine. */
  publication: Publication;
  /** The will as the client set it. A restored will passes the rule engine again, so this form is stored. */
  readonly armed: ArmedWill;
  readonly permissions: Permissions | null;
  /** Null unless the will was announced to other shards. */
  peers: WillPeers | null;
  /** True if the will was stored as part of its session. */
  readonly wasStored: boolean;
  /** True if the will's connection has published after its takeover, so the client has a later connection. */
  readonly isLeftover: boolean;
  /** True if the shutdown has ended the client's latest connection, so no later will waits for this will. */
  readonly isLast: boolean;
  /** See {@link WillPublisher.followLeftover}. */
  readonly isBehindLeftover: boolean;
  /** Deletes the will's own record from the store; null if it has none. */
  forget: (() => void) | null;
  /** Resolves when the will has stopped waiting for earlier changes or wills; absent if it has not waited. */
  ordered?: Promise<void>;
}

const revoked: Decision = { allowed: false, reason: revokedWill.reason };

/** Takes each due will through the states of {@link WillState}. */
export class WillPublisher {
  readonly gate: WillGate = new WillGate();
  readonly #dependencies: ShardServices;
  #peers: WillPeers | null = null;
  /** The wills that have not ended, by client. */
  readonly #pending = new Map<string, PendingWill[]>();
  readonly #held = new Set<PendingWill>();
  /** The will that is being routed. */
  #current: DueWill | null = null;
  /** Wills that a retained replay or a backlog has held back, possibly until they have settled. */
  readonly postponed: WeakSet<Publication> = new WeakSet();
  #isStopping = false;
  /** See {@link followLeftover}. */
  readonly #behindLeftover = new Set<Session>();
  /** The number of running rounds of settling that a later connection on another shard may wait for. */
  #settling = 0;
  /** See {@link finishSettling}. */
  #onSettled: (() => void) | null = null;
  #isRemoved: RemovedUserCheck | null = null;
  #check: WillCheck | null = null;
  readonly #runningChecks = new Set<Promise<void>>();

  constructor(dependencies: ShardServices) {
    this.#dependencies = dependencies;
  }

  /** Enables ordering across shards. */
  extend(peers: WillPeers): void {
    this.#peers = peers;
  }

  /** Enables the check of wills from the store, whose clients' credentials are not in memory. */
  guardRestored(isRemoved: RemovedUserCheck): void {
    this.#isRemoved = isRemoved;
  }

  /** Enables the rule engine for wills. */
  checkWith(check: WillCheck): void {
    this.#check = check;
  }

  /** [MQTT-3.1.2-10] Removes the session's will, if it has one, and publishes it. */
  publish(session: Session): void {
    const will = this.#take(session);
    if (will === null) return;
    // No other shard accepts a client with a stored session without this shard's response, until an eviction.
    const isOwner = session.durable !== null && this.#dependencies.journal.isSafe(session.durable.begunAt);
    // The client's earlier wills go first.
    if (will.peers === null || (isOwner && !will.peers.mayBeEvicted) || this.#isStopping)
      return this.returned(will.clientId);
    this.#keepStored(will);
    return will.peers.afterObjections(() => this.#authorize(will));
  }

  /** Removes the will of a client that has reconnected. Its messages wait until a crash cannot restore the will. */
  cancel(session: Session): void {
    const will = this.#take(session);
    if (will !== null) this.#end(will, "discard");
  }

  #take(session: Session): PendingWill | null {
    const { clientId, claimedAt, permissions, durable } = session;
    const wasStored = durable?.hasWill === true;
    const armed = session.takeWill();
    if (armed === null) return null;
    recordNoWill(session);
    const { publication, forget = null } = armed;
    const isLeftover = session.isStandIn;
    const isLast = this.#isStopping && !isLeftover;
    const isBehindLeftover = this.#behindLeftover.has(session);
    const due = { clientId, claimedAt, publication, isLeftover, isLast, isBehindLeftover };
    const will: PendingWill = { ...due, armed, state: "announced", permissions, peers: null, wasStored, forget };
    this.#pending.set(clientId, [...this.#pendingOf(clientId), will]);
    this.gate.close(clientId);
    // Announced wills use memory until the next commit.
    if (this.#dependencies.journal.admit("buffer") === "admitted" && this.#peers?.announce(will) === true)
      will.peers = this.#peers;
    return will;
  }

  /**
   * Call before each PUBLISH of a network client. Returns null if the message may be routed. Otherwise call again when
   * the promise has resolved.
   */
  beforePublish(session: Session): Promise<void> | null {
    const { clientId } = session;
    if (this.gate.isClosed(clientId)) {
      if (this.#dependencies.journal.canCommit) return this.gate.changed(clientId);
      // A will cannot settle without a commit, and the messages that need no store must keep flowing.
      this.discard(clientId);
      this.#peers?.overtake(clientId);
    }
    if (!session.hasPublished) {
      session.hasPublished = true;
      this.#peers?.beginsPublishing(session);
    }
    return null;
  }

  /** See `WillPeers.afterSettling`. Includes the client's announced wills, but does not wait for a failing store. */
  afterSettling(clientId: string, then: () => void): void {
    if (this.#peers === null || !this.#dependencies.journal.canCommit) then();
    else if (this.isAnnounced(clientId)) this.#peers.afterObjections(() => this.afterSettling(clientId, then));
    else this.#peers.afterSettling(this.#counted(then));
  }

  /** Makes {@link finishSettling} wait for the call of the returned function. */
  #counted(then: () => void): () => void {
    this.#settling++;
    return () => {
      then();
      if (--this.#settling === 0) this.#onSettled?.();
    };
  }

  /** Call when a network client's connection has ended. */
  disconnected({ clientId, hasPublished }: Session): void {
    if (hasPublished) this.#peers?.endsPublishing(clientId);
  }

  /** Returns the will of a publication that is being routed; null for any other message. */
  willOf(publication: Publication): DueWill | null {
    return this.#current?.publication === publication ? this.#current : null;
  }

  /** Returns true for a will that is being delivered, from any shard, and for the messages directly before it. */
  mayBeWill(publication: Publication): boolean {
    return this.gate.isClosed(publication.publisherId) || this.postponed.has(publication);
  }

  /** Returns true if a will of the client waits for objections from other shards. */
  isAnnounced(clientId: string): boolean {
    return this.#pendingOf(clientId).some(({ state }) => state === "announced");
  }

  /** Stops waiting for objections to the wills of a client that is connecting to this shard. */
  returned(clientId: string): void {
    if (this.#pending.size > 0) for (const will of this.#pendingOf(clientId)) this.#authorize(will);
  }

  /** Discards the client's unpublished wills, or those that `matches` selects. */
  discard(clientId: string, matches: (will: DueWill) => boolean = () => true): void {
    for (const will of this.#pendingOf(clientId)) if (matches(will)) this.#end(will, "discard");
  }

  /** The clients that have unpublished wills. */
  clientIds(): Iterable<string> {
    return this.#pending.keys();
  }

  /** Call after each commit and on each tick. */
  onStoreChanged(): void {
    if (!this.#dependencies.journal.canCommit) {
      this.gate.wake();
      this.#peers?.wakeLaterWills();
    } else if (this.#held.size > 0 && !this.#isStopping) for (const will of this.#held) this.#send(will);
  }

  /** Prepares for shutdown: no will waits for objections any more. */
  stop(): void {
    this.#isStopping = true;
    for (const clientId of this.#pending.keys()) this.returned(clientId);
  }

  /** True if a will can be left to the next start. A shutdown cannot order the wills of several shards otherwise. */
  get canStore(): boolean {
    const { log, canCommit } = this.#dependencies.journal;
    return log !== null && canCommit;
  }

  /** Call at shutdown before closing a connection that follows leftover input. Its will waits for the next start. */
  followLeftover(session: Session): void {
    this.#behindLeftover.add(session);
  }

  /**
   * Waits until the other shards have been told that this shard's leftover input and its earlier wills have settled.
   * Call before the journal closes. Returns null if there is nothing to wait for.
   */
  finishSettling(): Promise<void> | null {
    if (this.#settling === 0 || !this.canStore) return null;
    return new Promise((resolve) => (this.#onSettled = resolve));
  }

  /**
   * Waits for the wills that a rule in another thread is checking, or that follow an earlier will. Call before the
   * journal closes. A will that takes longer stays stored, and is checked at the next start. Returns null if there is
   * nothing to wait for.
   */
  finishChecks(timeoutMilliseconds: number): Promise<void> | null {
    if (timeoutMilliseconds === 0) this.#runningChecks.clear();
    if (this.#runningChecks.size === 0) return null;
    const checks = this.#allChecks();
    return within(this.#dependencies.loop, timeoutMilliseconds, checks).then(() => this.#runningChecks.clear());
  }

  /** A will that has passed its rules may still have to follow an earlier will. */
  async #allChecks(): Promise<void> {
    while (this.#runningChecks.size > 0) await Promise.all(this.#runningChecks);
  }

  #pendingOf(clientId: string): readonly PendingWill[] {
    return this.#pending.get(clientId) ?? [];
  }

  #authorize(will: PendingWill): void {
    if (will.state !== "announced") return;
    will.state = "authorizing";
    const isRevoked = will.armed.isRevoked?.() ?? this.#isOfRemovedUser(will);
    if (isRevoked === true) return this.#authorized(will, revoked);
    if (isRevoked === false) return this.#checkRules(will);
    this.#keepStored(will);
    return void isRevoked.then((isRemoved) => {
      // The journal may be closed. The will stays stored, and is checked at the next start.
      if (this.#isStopping || will.state !== "authorizing") return;
      if (isRemoved) this.#authorized(will, revoked);
      else this.#checkRules(will);
    });
  }

  #isOfRemovedUser({ armed: { restoredConnection }, publication, clientId }: PendingWill): boolean | Promise<boolean> {
    if (restoredConnection === undefined || this.#isRemoved === null) return false;
    const last = decodeLastConnection(restoredConnection);
    const userName = publication.userName ?? last.userName ?? "";
    return (
      userName !== "" && this.#isRemoved(userName, tenantOf(clientId), last.listener, decodeSender(publication.author))
    );
  }

  #checkRules(will: PendingWill): void {
    const decision = will.permissions === null ? allowed : will.permissions.mayPublish(will.publication.topic.name);
    if (decision instanceof Promise) {
      this.#keepStored(will);
      void decision.then((later) => this.#authorized(will, later));
    } else {
      this.#authorized(will, decision);
    }
  }

  #authorized(will: PendingWill, decision: Decision): void {
    if (will.state !== "authorizing") return;
    if (!decision.allowed) {
      const { statistics, loop } = this.#dependencies;
      noteDiscarded(statistics, will.publication, decision === revoked ? revokedWill : discardOf(decision), loop.now());
      return this.#checked(will, null);
    }
    const { publication: original, restoredConnection } = will.armed;
    const result = this.#check === null ? original : this.#check.apply(original, restoredConnection ?? null);
    if (!(result instanceof Promise)) return this.#checked(will, result);
    this.#keepStored(will);
    const check = result.then((later) => {
      if (this.#runningChecks.delete(check)) this.#checked(will, later);
    });
    return void this.#runningChecks.add(check);
  }

  #checked(will: PendingWill, result: Publication | null): void {
    if (will.state !== "authorizing") return;
    if (result !== null) {
      will.publication = result;
      return this.#sendInOrder(will);
    }
    const { denied } = this.#dependencies.statistics;
    denied[DeniedAction.will] = (denied[DeniedAction.will] as number) + 1;
    return this.#end(will, "discard");
  }

  /** A will follows its client's earlier wills, and the retained message of which the client may have died. */
  #sendInOrder(will: PendingWill): void {
    if (this.#isStopping && !this.canStore) return this.#send(will);
    if (this.#isStopping && this.#awaitsRestart(will)) return this.#store(will);
    const changes = this.#isStopping ? null : (will.peers?.earlierChanges(will) ?? null);
    const remote = will.peers?.earlierWills(will) ?? null;
    // No will waits for the will of a later connection, so shards cannot wait in a cycle.
    const local = this.#pendingOf(will.clientId).flatMap(({ claimedAt, ordered }) =>
      claimedAt <= will.claimedAt && ordered !== undefined ? [ordered] : [],
    );
    if (changes === null && remote === null && local.length === 0) return this.#send(will);
    if (this.#isStopping || remote !== null) this.#store(will);
    else this.#keepStored(will);
    const check = Promise.all([changes, remote, ...local]).then(() => {
      if (this.#runningChecks.delete(check) && will.state === "authorizing") this.#send(will);
    });
    will.ordered = check;
    return void this.#runningChecks.add(check);
  }

  /**
   * The client's earlier will may stay in an inbox until the next start, which delivers it before the stored wills.
   * Stored wills have no order among each other, so only the will of the client's latest connection is left to it.
   */
  #awaitsRestart(will: PendingWill): boolean {
    return will.isBehindLeftover || (!will.isLeftover && will.peers?.followsUnsettled(will) === true);
  }

  #send(will: PendingWill): void {
    if (will.peers?.isOutdated(will) === true) return this.#end(will, "discard");
    const { journal } = this.#dependencies;
    const wouldWait = !this.#dependencies.journal.canCommit && journal.admit("buffer") === "admitted";
    if (will.publication.qos < 2 || journal.isReplicated !== true || !wouldWait) return this.#end(will, "publish");
    will.state = "held";
    this.#held.add(will);
    return this.#store(will);
  }

  /** Gives a waiting will its own record, because its session may end, move or get another will meanwhile. */
  #keepStored(will: PendingWill): void {
    if (will.wasStored && will.forget === null) this.#store(will);
  }

  /** Replaces the will's record with a record that the slot's next owner publishes immediately. */
  #store(will: PendingWill): void {
    const { log } = this.#dependencies.journal;
    if (log === null) return;
    will.forget?.();
    const key = log.lastWill(will.armed.publication, 0);
    will.forget = () => log.lastWillGone(key);
  }

  #end(will: PendingWill, outcome: "publish" | "discard"): void {
    const { clientId, peers } = will;
    will.state = "ended";
    this.#held.delete(will);
    const others = this.#pendingOf(clientId).filter((each) => each !== will);
    if (others.length > 0) this.#pending.set(clientId, others);
    else this.#pending.delete(clientId);
    this.#dependencies.loop.wake();
    will.forget?.();
    if (outcome === "publish") this.#dispatch(will);
    const open = (): void => this.gate.open(clientId);
    if (peers === null) open();
    else peers.settle(will, outcome, will.isLast ? open : this.#counted(open));
  }

  #dispatch(will: DueWill): void {
    const { publication } = will;
    const { dispatcher, statistics, loop, router, hooks } = this.#dependencies;
    statistics.willsPublished++;
    // Message expiry starts now (section 3.1.3.2.4), not at the CONNECT.
    publication.receivedAt = loop.now();
    const topic = router.topics.findName(publication.topic.name);
    // A QoS 2 message is not sent until it is committed, which may take hours while the store is failing.
    if (publication.qos === 2 && !this.#dependencies.journal.canCommit) publication.qos = 1;
    this.#current = will;
    // The will cannot be stored or resent, so deliver it at QoS 0 to the clients that are online.
    if (dispatcher.publish(publication, topic, "take") === PublishOutcome.storeRefused) {
      dispatcher.publish(Object.assign(publication.copy(), { qos: 0, retain: false } as const), topic, "take");
    }
    this.#current = null;
    this.#peers?.endsPublishing(will.clientId);
    if (hooks.willPublished === null) return;
    const message = new HookMessage(publication, null);
    hooks.observe(hooks.willPublished, { ...clientFields(publication.publisherId), message }, message);
  }
}
