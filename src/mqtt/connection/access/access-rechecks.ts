// Applies changes of users, keys, certificates and access rules to connected clients.

import {
  type AuthenticationResult,
  type Credential,
  nobody,
  type Recheck,
} from "../../../security/authentication/mod.ts";
import { type Clock, coalesced, nextTurn, pause, type Timer } from "../../../foundation/base/mod.ts";
import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import { type ArmedWill, DeniedAction, noteDiscarded, type RemovedUserCheck, revokedWill } from "../../session/mod.ts";
import { closeConnection, ConnectRefused, guarded } from "../close.ts";
import type { Connection } from "../connection.ts";
import type { ConnectionContext } from "../context.ts";
import { DelayedSenders } from "./delayed-senders.ts";
import { formerRightsOf } from "./former-rights.ts";
import { renewIdentity } from "./identity.ts";
import { resolveTenant } from "../tenants/join-tenant.ts";
import type { ListenerContext } from "../listener-context.ts";
import { principalOf } from "./principal.ts";
import { forEachConnection } from "../handshake/admit.ts";

/** Settings of {@link AccessRechecks}, for one shard. */
export interface RecheckSettings {
  /** Interval between two rounds of lookups in databases and services; 0: only on request. */
  readonly lookUpSeconds: number;
  readonly disconnectsPerSecond: number;
  readonly disconnectsOnPasswordChange: boolean;
  /** How long a cluster node that is cut off keeps accepting clients. */
  readonly cutOffSecondsMax: number;
  /** How long such a node keeps its connected clients. */
  readonly isolationSeconds: number;
  /** True if the nodes run etcd themselves. While all of them are in contact, no change can then be missed. */
  readonly ownsEtcd: boolean;
  /** True if such a node serves no client at all, because it loses the address that the clients use. */
  readonly hasFloatingAddress: boolean;
}

/** Sessions that one turn searches for pending wills. */
const sessionsPerTurn = 4096;
/** Subscriptions that one turn checks against changed rules. */
const subscriptionsPerTurn = 512;
/** The shortest interval between two batches of disconnects. */
const batchMilliseconds = 100;
/** Concurrent lookups in one database or service. Logins need the other connections. */
const lookupsMax = 2;
/** Delay after a failed lookup, so that a round does not flood a server that is failing. */
const failurePauseMilliseconds = 100;

/** A changed file may be half written. If so, the next poll, a second later, reports another change. */
const settleMilliseconds = 1500;
/** Files that change all the time delay a disconnect by at most this long. */
const settleMillisecondsMax = 10_000;

/** Why a client is disconnected. */
interface Problem {
  readonly reason: string;
  /** False if the user still has access, and only has to log in again. */
  readonly isRevoked: boolean;
}

const passwordChanged: Problem = { reason: "the password or key has changed", isRevoked: false };

/** A queued disconnect. `local` is checked again when it is due, so that correcting a file stops the disconnects. */
type Disconnect = { readonly kind: "local" } | { readonly kind: "external"; readonly problem: Problem };

/** A client, possibly offline, whose will or delayed message is not due yet. */
export interface DepartedClient {
  readonly connection: Connection;
  queued: Disconnect | undefined;
}

/** Checks the connected clients of a shard again, and disconnects those that have lost their access. */
export class AccessRechecks {
  readonly delayedSenders: DelayedSenders;
  readonly #context: ConnectionContext;
  readonly #settings: RecheckSettings;
  readonly #clock: Clock;
  readonly #queue = new Map<Connection, Disconnect>();
  /** The reopened listener whose access rules a connection has already received. */
  readonly #renewedFor = new WeakMap<Connection, ListenerContext>();
  /** The rounds of lookups, by database or service. A hanging server delays only its own round. */
  readonly #rounds = new Map<object, () => Promise<void>>();
  /** The pending wills of clients of databases and services; null until there is one. */
  #departed: WeakMap<ArmedWill, DepartedClient> | null = null;
  #disconnectsInBatch = 0;
  #batchTimer: Timer | null = null;
  #lookUpTimer: Timer | null = null;
  /** Not null while local disconnects wait for the files to settle. `since` is the time of the first change. */
  #settling: { readonly timer: Timer; readonly since: number } | null = null;
  #haveRulesChanged = false;
  #isClosed = false;

  readonly #recheckAll = coalesced(() => this.#visitAll((connection) => this.recheck(connection)));

  /** Reports the subscriptions that the rules would now refuse. Call once the listeners are open. */
  readonly checkSubscriptions: () => Promise<void> = coalesced(async () => {
    const { statistics, dependencies } = this.#context;
    let subscriptions = 0;
    for (const session of dependencies.sessions.clients()) {
      if (this.#isClosed) return;
      const former = session.permissions === null ? formerRightsOf(this.#context, session) : null;
      statistics.refusedSubscriptions.check(session, former);
      subscriptions += 1 + session.subscriptions.size;
      if (subscriptions < subscriptionsPerTurn) continue;
      subscriptions = 0;
      await nextTurn();
    }
  });

  constructor(context: ConnectionContext, settings: RecheckSettings, clock: Clock, isRemoved: RemovedUserCheck) {
    this.delayedSenders = new DelayedSenders(context, this, isRemoved);
    this.#context = context;
    this.#settings = settings;
    this.#clock = clock;
    this.#scheduleLookUps();
  }

  /** Like {@link sourceChanged}, for a change that can also withdraw the right to a subscription. */
  rulesChanged(): void {
    this.#haveRulesChanged = true;
    this.sourceChanged();
  }

  /** Call after a file of users or a key set has changed. */
  sourceChanged(): void {
    if (this.#isClosed) return;
    const now = this.#clock.now();
    const since = this.#settling?.since ?? now;
    this.#settling?.timer.cancel();
    const wait = Math.max(0, Math.min(settleMilliseconds, since + settleMillisecondsMax - now));
    this.#settling = { since, timer: this.#clock.after(wait, () => this.sourcesSettled()) };
    void this.#recheckAll();
  }

  /** Starts the pending disconnects. Call after a reload on request, whose sender has finished writing the files. */
  sourcesSettled(): void {
    this.#settling?.timer.cancel();
    this.#settling = null;
    this.#disconnectLater();
    this.delayedSenders.dropRevoked();
    if (this.#haveRulesChanged) void this.checkSubscriptions();
    this.#haveRulesChanged = false;
  }

  /** Call when a client leaves a will behind. The will is discarded if the client loses its access before it is due. */
  guardWill(connection: Connection, will: ArmedWill): void {
    const queued = this.#queue.get(connection);
    if (queued === undefined && will.delaySeconds === 0) return;
    const departed: DepartedClient = { connection, queued };
    will.isRevoked = () => this.isRevoked(departed);
    if (credentialOf(connection)?.isExternal === true) (this.#departed ??= new WeakMap()).set(will, departed);
  }

  /** Returns true if the data in memory or the last lookup shows that the client has lost its access. */
  isRevoked({ connection, queued }: DepartedClient): boolean {
    return this.#problemFor(connection, queued)?.isRevoked === true;
  }

  /** Starts a round of lookups in each database and service that has connected or departed clients. */
  async lookUpAll(): Promise<void> {
    const sources = new Set<object>();
    await this.#visitWithDeparted((connection) => {
      const credential = credentialOf(connection);
      if (credential?.isExternal === true) sources.add(credential.source);
    });
    for (const source of sources) {
      const round = this.#rounds.get(source) ?? coalesced(() => this.#lookUpClientsOf(source));
      this.#rounds.set(source, round);
      void round();
    }
  }

  /** True while all clients must leave this node. */
  get isIsolated(): boolean {
    const { hasFloatingAddress, isolationSeconds } = this.#settings;
    if (hasFloatingAddress) return (this.#context.dependencies.journal.cutOffMilliseconds ?? 0) > 0;
    return this.#uninformedMilliseconds > isolationSeconds * 1000;
  }

  /** For how long this node may have missed changes of users, keys and bans. */
  get #uninformedMilliseconds(): number {
    const { cutOffMilliseconds = 0, isTaken } = this.#context.dependencies.journal;
    return isTaken || !this.#settings.ownsEtcd ? cutOffMilliseconds : 0;
  }

  /** @throws ConnectRefused if this node has been cut off from its cluster for too long to trust its users and bans */
  checkCutOff(): void {
    if (!this.isIsolated && this.#uninformedMilliseconds <= this.#settings.cutOffSecondsMax * 1000) return;
    throw new ConnectRefused(ReasonCode.serverUnavailable, "this node has lost contact with its cluster");
  }

  /**
   * A source can change during the TLS handshake or the password check, when the client has no identity yet.
   * @throws ConnectRefused if the credentials that were just accepted are no longer valid
   */
  checkLogin(connection: Connection): void {
    const problem = this.#credentialProblem(connection);
    if (problem === null) return;
    throw new ConnectRefused(ReasonCode.notAuthorized, "the client is not authorised to connect", problem.reason);
  }

  close(): void {
    this.#isClosed = true;
    this.#batchTimer?.cancel();
    this.#lookUpTimer?.cancel();
    this.#settling?.timer.cancel();
    this.#queue.clear();
  }

  #scheduleLookUps(): void {
    if (this.#settings.lookUpSeconds === 0) return;
    this.#lookUpTimer = this.#clock.after(this.#settings.lookUpSeconds * 1000, () => {
      this.#scheduleLookUps();
      void this.lookUpAll();
    });
  }

  /** Visits the authenticated connections. */
  #visitAll(visit: (connection: Connection) => void): Promise<void> {
    return forEachConnection(
      this.#context,
      visit,
      (each) => !this.#isClosed && !each.isOver && each.identity !== nobody,
    );
  }

  async #visitWithDeparted(visit: (connection: Connection, departed?: DepartedClient) => void): Promise<void> {
    await this.#visitAll(visit);
    for (const sender of this.delayedSenders.clients()) visit(sender.connection, sender);
    if (this.#departed === null) return;
    let visited = 0;
    for (const session of this.#context.dependencies.sessions.clients()) {
      if (++visited % sessionsPerTurn === 0) await nextTurn();
      if (this.#isClosed) return;
      const { will } = session;
      const departed = will === null ? undefined : this.#departed.get(will);
      if (departed !== undefined) visit(departed.connection, departed);
    }
  }

  /** Checks one client against the data in memory. */
  recheck(connection: Connection): void {
    const successor = successorOf(connection);
    if (successor !== null && this.#renewedFor.get(connection) !== successor) {
      this.#renewedFor.set(connection, successor);
      renewIdentity(connection, connection.identity);
    }
    if (this.#queue.has(connection) || this.#problemOf(connection) === null) return;
    this.#queue.set(connection, { kind: "local" });
    if (this.#settling === null) this.#disconnectSome();
  }

  #problemFor(connection: Connection, queued: Disconnect | undefined): Problem | null {
    return queued?.kind === "external" ? queued.problem : this.#problemOf(connection);
  }

  /** Returns why the client could not log in now, as far as data in memory shows; otherwise null. */
  #problemOf(connection: Connection): Problem | null {
    const problem = this.#credentialProblem(connection);
    if (problem !== null) return problem;
    // Only the access file decides on a connection, and it needs no lookup.
    const decision = connection.permissions?.mayConnect();
    return decision === undefined || decision instanceof Promise || decision.allowed ? null : lost(decision.reason);
  }

  #credentialProblem(connection: Connection): Problem | null {
    const credential = credentialOf(connection);
    const successor = successorOf(connection);
    if (successor !== null) {
      if (credential !== null && successor.authenticator.includes?.(credential.source) === false) {
        return lost("the listener no longer accepts this kind of login");
      }
      const joined = resolveTenant({ listener: successor, channel: connection.channel }, connection.identity);
      if (!joined.ok || joined.tenant !== connection.namespace?.tenant)
        return lost("the listener's tenant has changed");
    }
    const ofTls = (successor ?? connection.listener).recheckTls?.(connection.channel, connection.namespace?.tenant);
    const problem = ofTls === undefined ? null : this.#problemIn(ofTls);
    return problem ?? (credential === null ? null : this.#problemIn(credential.recheck(principalOf(connection))));
  }

  #problemIn(result: Recheck): Problem | null {
    if (result.kind === "revoked") return lost(result.reason);
    const isChanged = result.kind === "passwordChanged" && this.#settings.disconnectsOnPasswordChange;
    return isChanged ? passwordChanged : null;
  }

  async #lookUpClientsOf(source: object): Promise<void> {
    const waiting: (readonly [Connection, Credential, DepartedClient | undefined])[] = [];
    await this.#visitWithDeparted((connection, departed) => {
      const credential = credentialOf(connection);
      if (credential?.source === source) waiting.push([connection, credential, departed]);
    });
    // The list is taken from its end. Connected clients go first, so that pending wills do not delay a disconnect.
    waiting.reverse();
    const round = {};
    const work = async (): Promise<void> => {
      for (let next = waiting.pop(); next !== undefined && !this.#isClosed; next = waiting.pop()) {
        const [connection, credential, departed] = next;
        if (connection.isOver && departed === undefined) continue;
        const result = await credential.lookUp(principalOf(connection), round);
        if (result.kind === "unavailable") await pause(this.#clock, failurePauseMilliseconds);
        else if (departed !== undefined) this.#applyToDeparted(departed, result);
        else if (result.kind !== "valid" || this.#queue.has(connection)) await this.#applyInTurn(connection, result);
      }
    };
    await Promise.all(Array.from({ length: lookupsMax }, work));
    if (!this.#isClosed && this.#settling === null) this.delayedSenders.dropRevoked();
  }

  #applyToDeparted(departed: DepartedClient, result: Recheck): void {
    const problem = this.#problemIn(result);
    departed.queued = problem === null ? undefined : { kind: "external", problem };
  }

  #applyInTurn(connection: Connection, result: Recheck): Promise<void> {
    return new Promise((resolve) => {
      this.#context.dependencies.loop.workLater(() => {
        if (!connection.isOver) guarded(connection, () => this.#apply(connection, result));
        resolve();
        return true;
      });
    });
  }

  #apply(connection: Connection, result: Recheck): void {
    const problem = this.#problemIn(result);
    if (problem !== null) {
      this.#queue.set(connection, { kind: "external", problem });
      this.#disconnectSome();
      return;
    }
    if (this.#queue.get(connection)?.kind === "external") this.#queue.delete(connection);
    const identity: AuthenticationResult | undefined = "identity" in result ? result.identity : undefined;
    if (identity !== undefined) renewIdentity(connection, identity);
    // New groups can match a rule that denies the connection.
    this.recheck(connection);
  }

  /** Disconnects queued clients until the batch is full. The timer starts the next batch. */
  #disconnectSome(): void {
    const { disconnectsPerSecond } = this.#settings;
    const batchSize = Math.ceil((disconnectsPerSecond * batchMilliseconds) / 1000);
    for (const [connection, disconnect] of this.#queue) {
      if (this.#disconnectsInBatch >= batchSize || this.#isClosed) return;
      if (disconnect.kind === "local" && this.#settling !== null) continue;
      this.#queue.delete(connection);
      const problem = connection.isOver ? null : this.#problemFor(connection, disconnect);
      if (problem === null) continue;
      this.#disconnectsInBatch++;
      this.#batchTimer ??= this.#clock.after((batchSize * 1000) / disconnectsPerSecond, () => this.#beginBatch());
      this.#context.statistics.connectionsRevoked++;
      guarded(connection, () => closeFor(connection, problem));
    }
  }

  #beginBatch(): void {
    this.#batchTimer = null;
    this.#disconnectsInBatch = 0;
    this.#disconnectLater();
  }

  #disconnectLater(): void {
    if (this.#queue.size === 0) return;
    this.#context.dependencies.loop.workLater(() => {
      this.#disconnectSome();
      return true;
    });
  }
}

function lost(reason: string): Problem {
  return { reason, isRevoked: true };
}

function closeFor(connection: Connection, { reason, isRevoked }: Problem): void {
  const { session } = connection;
  // Otherwise the revocation itself would publish a message of the client's choice, and could retain it.
  if (isRevoked && session !== null && session.will !== null) {
    const { statistics, turn } = connection.context;
    statistics.denied[DeniedAction.will] = (statistics.denied[DeniedAction.will] as number) + 1;
    noteDiscarded(statistics, session.will.publication, { ...revokedWill, reason }, turn.now);
    session.will = null;
  }
  closeConnection(connection, ReasonCode.notAuthorized, reason);
}

function credentialOf({ identity }: Connection): Credential | null {
  return identity.credential ?? null;
}

/** Returns the connection's listener as a reload has reopened it, or null if its settings are unchanged. */
function successorOf({ listener }: Connection): ListenerContext | null {
  const latest = listener.latest?.() ?? listener;
  return latest === listener ? null : latest;
}
