import { coalesced, type Denial, Denials, type LogFields, type Logger } from "../../foundation/base/mod.ts";
import type { Admission, ShardMemory } from "../admission/mod.ts";
import type { Authorizer } from "../../security/authentication/mod.ts";
import { AckFrame, PublishFrame } from "../../foundation/codec/mod.ts";
import type {
  DelayedMessages,
  Session,
  ClientWriter,
  SessionClaims,
  SessionRegistry,
  ShardServices,
  Statistics,
} from "../session/mod.ts";
import { type ReasonCode, type SubscribeEntry, topicName } from "../../foundation/protocol/mod.ts";
import { LivePublication, type RetainedStore } from "../../storage/store/mod.ts";
import type { Turn } from "../../network/transport/mod.ts";
import type { OwnerLookups } from "./access/session-ownership.ts";
import type { AccessRechecks } from "./access/access-rechecks.ts";
import type { Connection } from "./connection.ts";
import type { ConnectionOrder } from "./handshake/connection-order.ts";
import { DepartedConnections } from "./departed-connections.ts";
import { WillChecks } from "./handshake/will-checks.ts";
import { EndedConnections } from "./connection-record.ts";
import { RefusedClients } from "./handshake/refused-clients.ts";
import { Takeovers } from "./handshake/takeovers.ts";
import type { Arrival } from "./publish/temporary-refusals.ts";
import type { WaitingSubscribes } from "./subscribe/waiting-subscribes.ts";
import { closeOnError } from "./close.ts";
import type { RuleLookahead } from "./publish/rule-lookahead.ts";
import { HookBudget } from "./limits/hook-budget.ts";
import type { ListenerContext } from "./listener-context.ts";
import { OfflinePendingRetained } from "./subscribe/pending-retained-offline.ts";
import { OutputReserve } from "./output/output-reserve.ts";
import { PublishWriter } from "./output/publish-writer.ts";
import { PendingConnections } from "./handshake/pending-connections.ts";
import { RetainedAuthors, RetainedSourceCheck } from "./access/retained-source.ts";
import type { ConnectionSettings } from "./settings.ts";
import { Hold } from "./state.ts";
import type { StreamSubscriptions } from "./subscribe/stream-subscriptions.ts";
import { Namespaces } from "./tenants/namespace.ts";
import type { Passage } from "./publish/passage.ts";
import { forEachConnection, reapplyLimits } from "./handshake/admit.ts";
import type { LoginHistory } from "./handshake/login-history.ts";
import { ClientProblems } from "./client-problems.ts";

/** Dependencies of {@link ConnectionContext}. */
export interface ConnectionDependencies extends Omit<ShardServices, "settings"> {
  readonly settings: ConnectionSettings;
  readonly turn: Turn;
  readonly retained: RetainedStore;
  readonly delayed: DelayedMessages;
  readonly sessions: SessionRegistry;
  /** Null with a single shard. */
  readonly claims: SessionClaims | null;
  readonly connectionOrder: ConnectionOrder;
  readonly authorizer: Authorizer;
  readonly admission: Admission;
  readonly memory: ShardMemory;
  readonly logger: Logger;
}

/** How a connection ended. */
export interface ConnectionEnd {
  /** Null if the connection ended without a DISCONNECT from either side. */
  readonly reasonCode: ReasonCode | null;
  readonly reason?: string;
  /** True if the client sent the DISCONNECT. */
  readonly byClient?: boolean;
  /** The connection that took over the client identifier. */
  readonly takenOverBy?: { readonly cleanStart: boolean };
}

/** Receives what clients do, to pass it to flows. */
export interface ClientEvents {
  connected(
    connection: Connection,
    session: Session,
    start: { readonly cleanStart: boolean; readonly sessionPresent: boolean },
  ): void;
  disconnected(connection: Connection, session: Session, end: ConnectionEnd): void;
  subscribed(connection: Connection, filter: string, qos: number): void;
  unsubscribed(connection: Connection, filter: string): void;
}

/** Time budget per turn for postponed work. Connections that do not get to run go first in the next turn. */
const unfinishedMilliseconds = 10;

/** Connections continued between two clock checks. */
const connectionsPerClockCheck = 8;

/** A socket counts as empty after this many turns without input. */
const pollingTurns = 4;

/** Keeps the number of a turn a small integer. */
const turnNumberMask = 2 ** 30 - 1;

/** State shared by all connections of a shard: the broker's components and the scratch frames for decoding. */
export class ConnectionContext {
  readonly dependencies: ConnectionDependencies;
  readonly settings: ConnectionSettings;
  readonly statistics: Statistics;
  readonly turn: Turn;
  readonly publishFrame: PublishFrame = new PublishFrame();
  readonly ackFrame: AckFrame = new AckFrame();
  /** The message being handled. */
  readonly live: LivePublication = new LivePublication({ name: topicName("-"), bytes: Buffer.from("-") });
  /** That message at its gates; null before the first message. */
  passage: Passage | null = null;
  /** The connection whose PUBLISH is being delivered right now. */
  publisher: Connection | null = null;
  /** The senders of the messages that are delivered over several turns, by message. */
  readonly broadcasters: WeakMap<object, Connection> = new WeakMap();
  readonly publishWriter: PublishWriter;
  readonly namespaces: Namespaces;
  readonly problems: ClientProblems = new ClientProblems();
  readonly retainedAuthors: RetainedAuthors = new RetainedAuthors();
  readonly willChecks: WillChecks = new WillChecks(this);
  /** The open listeners, by name. */
  readonly listeners: Map<string, ListenerContext> = new Map();
  /** Checks the stored credentials of the TLS listeners that only other shards open, by name. */
  readonly unopenedTls: Map<string, { isRevoked(mark: string, tenant: string | undefined): boolean }> = new Map();
  /** By name, for the listeners that only other shards open and that have no access rules of their own. */
  readonly unopenedAuthenticators: Map<string, ListenerContext["authenticator"]> = new Map();
  /** Open connections. */
  readonly connections: Set<Connection> = new Set();
  /** Connections that have not sent any data yet. */
  readonly pendingConnections: PendingConnections;
  readonly offlinePendingRetained: OfflinePendingRetained;
  readonly reserve: OutputReserve;
  /** Logs and reports denied requests. */
  readonly denials: Denials;
  readonly refusedClients: RefusedClients;
  readonly endedConnections: EndedConnections = new EndedConnections();
  /** Null if the broker has no users of its own. */
  logins: LoginHistory | null = null;
  readonly takeovers: Takeovers = new Takeovers();
  readonly departed: DepartedConnections = new DepartedConnections();
  /** Null on a broker that cannot have flows. */
  events: ClientEvents | null = null;
  /** Null on a shard that has no sources of credentials to watch, as in tests. */
  rechecks: AccessRechecks | null = null;
  /** Null until the authenticators are open. */
  owners: OwnerLookups | null = null;
  /** Null until the broker has a stream or queue. */
  streams: StreamSubscriptions | null = null;
  /** When a subscription to a missing stream or queue was last logged, in monotonic milliseconds. */
  missingDestinationWarnedAt: number = -Infinity;
  /** Applies changed limits to all clients. Thousands of consecutive changes cause two passes, not thousands. */
  readonly renewClientLimits: () => Promise<void> = coalesced(() =>
    forEachConnection(this, (connection) => reapplyLimits(connection, connection.identity)),
  );
  /** The number of CONNECTs that wait for a temporary condition to end. */
  waitingConnects = 0;
  /** The connections whose CONNECT has had to wait. */
  readonly arrivals: WeakMap<ClientWriter, Arrival> = new WeakMap();
  /** While the `afterConnect` hooks of a connection run, takes each subscription that the broker makes for it. */
  readonly loginSubscriptions: WeakMap<Connection, (entry: SubscribeEntry) => void> = new WeakMap();
  /** The connections whose changed `origins` are about to be recorded. */
  readonly unrecordedOrigins: Set<Connection> = new Set();
  /** The connections with a SUBSCRIBE that waits for the store. */
  readonly waitingSubscribes: WeakMap<Connection, WaitingSubscribes> = new WeakMap();
  /** Continues each of these connections once the store admits data. */
  readonly awaitingAdmission: Map<Connection, () => void> = new Map();
  /** The connections whose input has waited behind an asynchronous hook or rule. */
  readonly lookaheads: WeakMap<Connection, RuleLookahead> = new WeakMap();
  /** Connections with acknowledgements that wait for a commit. */
  readonly waitingForCommit: Set<Connection> = new Set();
  /** Connections that are not read because the store is behind. */
  readonly #pausedForStore = new Set<Connection>();
  /** Callbacks to run when the last connection has closed. */
  readonly #waitingForEnd: (() => void)[] = [];
  readonly hookBudget: HookBudget = new HookBudget();
  readonly #polling: { turns: number; readonly run: () => void }[] = [];
  #turnNumber = 0;
  #unfinished: Connection[] = [];
  /** Closing connections. The value is true if the connection limiter no longer counts the connection. */
  readonly #closing = new Map<Connection, boolean>();

  constructor(dependencies: ConnectionDependencies) {
    this.dependencies = dependencies;
    this.settings = dependencies.settings;
    this.statistics = dependencies.statistics;
    this.turn = dependencies.turn;
    this.publishWriter = new PublishWriter(dependencies.turn, dependencies.statistics);
    this.namespaces = new Namespaces(dependencies.router.topics);
    this.live.memory = this.publishWriter.spare;
    this.offlinePendingRetained = new OfflinePendingRetained(dependencies);
    const { hooks, logger, loop, settings } = dependencies;
    this.refusedClients = new RefusedClients(loop.wallTime);
    const observer = (): ((denial: Denial) => void) | null => {
      const { denied } = hooks;
      return denied === null ? null : (denial) => hooks.observe(denied, denial);
    };
    this.denials = new Denials(logger, loop.now, observer, (denial, names) => this.refusedClients.add(denial, names));
    this.reserve = new OutputReserve({ settings, now: loop.now });
    this.pendingConnections = new PendingConnections(loop);
  }

  /** Returns the check for one replay of retained messages; null unless `acl.check_retained_source` is set. */
  retainedSourceCheck(): RetainedSourceCheck | null {
    return this.settings.checksRetainedSource ? new RetainedSourceCheck(this.dependencies.authorizer) : null;
  }

  /** Logs a per-client debug message. `fields` is called only if debug logging is enabled. */
  debug(message: string, fields: () => LogFields): void {
    const { logger } = this.dependencies;
    if (logger.debugEnabled !== false) logger.debug(message, fields());
  }

  /** How many connections are being closed. */
  get closing(): number {
    return this.#closing.size;
  }

  /** Marks a connection as closing. Its client may reconnect before the channel has closed. */
  beginClosing(connection: Connection): void {
    if (this.#closing.has(connection)) return;
    const { limiter } = connection.listener;
    this.#closing.set(connection, limiter.leaveEarly(limitedAddress(connection)));
  }

  /** Removes a connection whose channel has closed. */
  forget(connection: Connection): void {
    if (!this.connections.delete(connection)) return;
    this.pendingConnections.leave(connection);
    this.reserve.forget(connection);
    this.statistics.connections--;
    const { limiter } = connection.listener;
    if (this.#closing.get(connection) === true) limiter.gone(limitedAddress(connection));
    else limiter.leave(limitedAddress(connection));
    this.#closing.delete(connection);
    // Other shards are notified at the end of a turn, and an aborted connection does not start one.
    if (this.dependencies.claims !== null) this.turn.begin();
    if (this.connections.size === 0) for (const end of this.#waitingForEnd.splice(0)) end();
  }

  /** Resolves when no connection is left. */
  allClosed(): Promise<void> {
    if (this.connections.size === 0) return Promise.resolve();
    return new Promise((resolve) => void this.#waitingForEnd.push(resolve));
  }

  /** Schedules the connection to continue in the next turn. */
  continueNextTurn(connection: Connection): void {
    this.#unfinished.push(connection);
    this.turn.again();
  }

  /** Calls `run` when the input that is in the sockets now has been read. */
  afterPolling(run: () => void): void {
    this.#polling.push({ turns: 0, run });
    this.turn.again();
  }

  /** The number of the current turn, for {@link hasPolledSince}. It wraps around, and is never negative. */
  get turnNumber(): number {
    return this.#turnNumber;
  }

  /** Returns true if the input that was in the sockets in that turn has been read. */
  hasPolledSince(turnNumber: number): boolean {
    return ((this.#turnNumber - turnNumber) & turnNumberMask) >= pollingTurns;
  }

  /** Continues postponed work. Called at the end of each turn. */
  runUnfinished(): void {
    this.#turnNumber = (this.#turnNumber + 1) & turnNumberMask;
    if (this.#polling.length > 0) {
      this.turn.again();
      const due = this.#polling.filter((each) => ++each.turns === pollingTurns).length;
      for (const { run } of this.#polling.splice(0, due)) run();
    }
    this.hookBudget.renew();
    if (this.#unfinished.length === 0) return;
    const waiting = this.#continueConnections();
    // They come first in the next turn, so that every publisher gets its share.
    if (waiting.length > 0) {
      this.#unfinished = waiting.concat(this.#unfinished);
      this.turn.again();
    }
    this.hookBudget.renew();
  }

  /** Returns the connections for which this turn had no time. */
  #continueConnections(): Connection[] {
    const waiting: Connection[] = [];
    const connections = this.#unfinished;
    this.#unfinished = [];
    const { turn } = this;
    const end = connections.length > connectionsPerClockCheck ? turn.elapsed + unfinishedMilliseconds : Infinity;
    for (let index = 0; index < connections.length; index++) {
      if (index > 0 && index % connectionsPerClockCheck === 0 && turn.elapsed >= end) {
        return waiting.concat(connections.slice(index));
      }
      const connection = connections[index] as Connection;
      try {
        if (this.hookBudget.isSpent && (connection.input.held & Hold.turn) !== 0) waiting.push(connection);
        else connection.runPostponed();
      } catch (error) {
        closeOnError(connection, error);
      }
    }
    return waiting;
  }

  /** Bytes that wait for the next commit. */
  get unstoredBytes(): number {
    return this.dependencies.journal.log?.bytes ?? 0;
  }

  /** Applies back-pressure to a client that has just added to the journal, so that a burst waits in its socket. */
  pauseIfStoreIsBehind(connection: Connection): void {
    if (this.unstoredBytes <= this.settings.storeWaitingBytesMax || connection.isOver) return;
    // A store that fails has its own backlog limit, and its clients must still get their refusals.
    if (!this.dependencies.journal.canCommit) return;
    connection.input.hold(Hold.store);
    connection.input.keepAliveWhileWaiting();
    this.#pausedForStore.add(connection);
  }

  /** Resumes the connections that {@link pauseIfStoreIsBehind} has paused. */
  resumePausedForStore(): void {
    if (this.#pausedForStore.size === 0) return;
    for (const { input } of this.#pausedForStore) input.release(Hold.store);
    this.#pausedForStore.clear();
  }

  /** Continues the SUBSCRIBE packets that the store now admits, and forgets closed connections. Call in each tick. */
  resumeWaitingSubscribes(): void {
    for (const [connection, resume] of this.awaitingAdmission) {
      if (!connection.isOver && !this.dependencies.journal.acceptsData) continue;
      this.awaitingAdmission.delete(connection);
      resume();
    }
  }

  /** Sends the acknowledgements that were waiting for a commit. */
  releaseAcks(): void {
    for (const connection of this.waitingForCommit) this.releaseAcksOf(connection);
  }

  /** Like {@link releaseAcks}, for one connection. With `now`, its first response does not wait for the commit. */
  releaseAcksOf(connection: Connection, first: "committed" | "now" = "committed"): void {
    try {
      if (connection.releaseAcks(first)) this.waitingForCommit.delete(connection);
    } catch (error) {
      closeOnError(connection, error);
    }
  }
}

/** Returns the address for the connection limiter, or "" if it has no per-address limit. */
function limitedAddress({ channel, listener }: Connection): string {
  return listener.limiter.countsAddresses ? channel.peer.address : "";
}
