import { isHeapExhausted } from "../../foundation/config/mod.ts";
import {
  afterDeadline,
  BackgroundWork,
  type Clock,
  errorDetail,
  errorStack,
  type Logger,
  type Loop,
  type Random,
  RecentMaximum,
  TimerWheel,
  within,
} from "../../foundation/base/mod.ts";
import { type Authorizer, OpenAuthorizer } from "../../security/authentication/mod.ts";
import { Admission, type RefusalCause, RefusalWatch, ShardMemory } from "../../mqtt/admission/mod.ts";
import type { Carrier, CreateMesh, Mesh } from "../../mqtt/mesh/mod.ts";
import {
  closeConnection,
  closeLockedTenants,
  Connection,
  ConnectionContext,
  ConnectionOrder,
  type ListenerContext,
} from "../../mqtt/connection/mod.ts";
import { ReasonCode } from "../../foundation/protocol/mod.ts";
import { HookRunner } from "../../mqtt/hooks/mod.ts";
import { Router } from "../../mqtt/router/mod.ts";
import {
  DelayedMessages,
  Dispatcher,
  DurabilityLevels,
  Limit,
  LocalClient,
  type LocalClientOptions,
  SessionRegistry,
  RestoreRoom,
  SessionRestorer,
  Statistics,
  willGraceMilliseconds,
} from "../../mqtt/session/mod.ts";
import {
  isSharedJournal,
  type Journal,
  MemoryJournal,
  RetainedStore,
  type PublicationTopic,
  isFailing,
} from "../../storage/store/mod.ts";
import { recordSessionsAgain } from "./store/after-repair.ts";
import { type Channel, type ChannelOwner, nodeTransport, type Transport, Turn } from "../../network/transport/mod.ts";
import { BrokerActions } from "./hooks/broker-actions.ts";
import { limitReached } from "./limits/limit-reached.ts";
import { SharedLimits } from "./limits/shared-limits.ts";
import type { BrokerSettings } from "./settings/settings.ts";
import { Ticker, tickMilliseconds } from "./ticker.ts";

/** Dependencies of a {@link Shard}. */
export interface ShardDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Bytes of memory that the process uses. Default: see `MemoryInUse`. */
  readonly memoryUsed?: () => number;
  /** Default: everything is allowed. */
  readonly authorizer?: Authorizer;
  /** The transport of most channels. Default: each channel writes to its own socket. */
  readonly transport?: Transport;
  /** Default: none. */
  readonly hooks?: HookRunner;
  /** Default: the journal of the level `memory`. */
  readonly journal?: Journal;
  /** The link to the broker's other shards. Default: this is the only shard. */
  readonly carrier?: Carrier;
  /** Required with a carrier. */
  readonly createMesh?: CreateMesh;
}

/** At shutdown, how long peers have to close their side after all output has been sent. */
const lingerMilliseconds = 1000;

/** Milliseconds between two sweeps for expired retained messages. */
const sweepMilliseconds = 60_000;

/** The pause between two sweeps while the store is full. */
const fullSweepMilliseconds = 2000;

/** Time budget per turn for background work, which adds to the latency of all clients. */
const backgroundMilliseconds = 2;

/** Up to this many closing connections do not count towards the limit. The reserved file descriptors cover them. */
const closingMax = 16;

/** One event loop with its share of the connections, its sessions and its router. */
export class Shard {
  readonly statistics: Statistics;
  readonly memory: ShardMemory;
  /** Event loop delay, in milliseconds. */
  readonly lateness: RecentMaximum = new RecentMaximum();
  readonly turn: Turn;
  readonly router: Router;
  readonly retained: RetainedStore;
  readonly dispatcher: Dispatcher;
  readonly delayed: DelayedMessages;
  readonly sessions: SessionRegistry;
  readonly journal: Journal;
  readonly admission: Admission;
  readonly refusals: RefusalWatch;
  readonly context: ConnectionContext;
  readonly hooks: HookRunner;
  /** The API for hooks and the embedding application. */
  readonly actions: BrokerActions;
  /** Null if this is the only shard. */
  readonly mesh: Mesh | null;
  /** Null if this is the only shard. */
  readonly sharedLimits: SharedLimits | null;
  /** True while new connections are rejected because the node is draining. */
  isDraining = false;
  /** The number of Server References that drains have sent, by listener name. */
  readonly sentReferences: Map<string, number> = new Map();
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #background: BackgroundWork;
  readonly #ticker: Ticker;
  /** Steps of the embedding application and of hooks. Each runs once per turn until it returns true. */
  #steps: (() => boolean)[] = [];
  #nextSweep = 0;
  /** When a full store is swept next; infinite while a sweep runs. */
  #nextFullSweep = 0;
  /** The locks whose clients have been disconnected. */
  #lockedTenants: RetainedStore["lockedTenants"] | null = null;
  #accepting = true;
  /** The repairs of the store that the sessions have been recorded after; null until they are restored. */
  knownRepairs: number | null = null;

  constructor(settings: BrokerSettings, services: ShardDependencies) {
    const { clock, random, logger, transport = nodeTransport, journal = new MemoryJournal() } = services;
    const { hooks = new HookRunner({ clock, logger }), authorizer = new OpenAuthorizer() } = services;
    const memory = (this.memory = new ShardMemory(settings.memory, this));
    const statistics = (this.statistics = new Statistics(memory.ledger, () => clock.wallTime()));

    // The event loop: output flushing, timers and background work.
    const turn = new Turn(
      () => clock.now(),
      (run) => transport.schedule(run),
      transport.sink,
    );
    const wheel = new TimerWheel(tickMilliseconds, clock.now(), (error) => logTimerBug(logger, error));
    const background = new BackgroundWork(() => clock.now());
    const loop: Loop = {
      now: () => turn.now,
      wallTime: () => clock.wallTime(),
      wheel,
      after: (milliseconds, run) => afterDeadline(clock, milliseconds, run),
      wake: () => turn.begin(),
      workLater: (step) => {
        background.add(step);
        turn.begin();
      },
    };

    // Messages: routing, retained messages and delayed messages.
    const router = new Router(settings.router);
    const retained = new RetainedStore(settings.retained, ({ topic }) => this.clearRetained(topic), {
      // The mesh recognizes the retained messages that no commit orders by object identity.
      keepsIdentity: ({ durable }) => services.carrier !== undefined && !(durable && isSharedJournal(journal)),
      memory: memory.ledger,
    });
    const levels = new DurabilityLevels(settings.durability);
    const reports = { statistics, hooks };
    const { now, workLater } = loop;
    const ofDispatcher = { router, retained, journal, levels, random, now, workLater, settings: settings.session };
    const dispatcher = new Dispatcher({ ...ofDispatcher, ...reports });
    const delayed = new DelayedMessages({
      router,
      dispatcher,
      levels,
      journal,
      loop,
      settings: settings.session,
      pacing: () => this.mesh?.pacing ?? null,
      ...reports,
    });

    // Sessions.
    const sessions = new SessionRegistry({
      ...reports,
      router,
      dispatcher,
      journal,
      loop,
      settings: settings.session,
      onUnreadable: ({ clientId }, error) => (this.#accepting ? logUnreadable(logger, clientId, error) : undefined),
      onSurrender: (session) => this.context.offlinePendingRetained.finish(session),
      onClaimed: (clientId, session) => this.sharedLimits?.claimed(clientId, session),
      allShardsReady: () => this.mesh === null || this.mesh.pendingShards() === null,
    });

    // Limits before authentication. Events that count towards bans are shared with the other shards.
    const { memoryUsed = () => memory.inUse.read(settings.admission.overload.memoryBytesMax) } = services;
    const admission = new Admission(
      settings.admission,
      statistics,
      { memoryUsed, activity: () => statistics.bytesReceived + memory.brokerBytes, now },
      {
        failedLogin: (network) => this.sharedLimits?.failedLogin(network),
        opened: (clientId) => this.sharedLimits?.opened(clientId),
        departed: (clientId, debts) => this.sharedLimits?.departed(clientId, debts),
      },
    );
    admission.rates.onChanged = () => void this.context.renewClientLimits();

    // The other shards.
    const { carrier, createMesh } = services;
    const { shardWaitingBytesMax: waitingBytesMax } = settings;
    const ofMesh = { router, dispatcher, retained, sessions, journal, waitingBytesMax, loop, ...reports };
    const mesh = carrier === undefined || createMesh === undefined ? null : createMesh({ ...ofMesh, carrier, clock });
    const connectionOrder = new ConnectionOrder(loop, (report) => this.sharedLimits?.leftover(report));
    const ofClients = { admission, memory, connectionOrder, sessions, journal };
    const ofLimits = { ...ofClients, statistics, dispatcher, router, loop };
    this.sharedLimits = mesh === null ? null : new SharedLimits({ ...ofLimits, limitUpdates: mesh.limitUpdates });

    // Connections, and the API for hooks and the embedding application.
    this.context = new ConnectionContext({
      ...reports,
      settings: settings.connection,
      turn,
      loop,
      router,
      retained,
      dispatcher,
      delayed,
      claims: mesh,
      ...ofClients,
      authorizer,
      logger,
    });
    sessions.wills.checkWith(this.context.willChecks);
    this.#clock = clock;
    this.#random = random;
    this.#background = background;
    this.turn = turn;
    this.router = router;
    this.retained = retained;
    this.dispatcher = dispatcher;
    this.delayed = delayed;
    this.sessions = sessions;
    this.journal = journal;
    this.admission = admission;
    this.refusals = new RefusalWatch(logger, () => this.#refusalCause());
    this.hooks = hooks;
    this.mesh = mesh;
    this.actions = new BrokerActions(this, settings.actions, clock);
    hooks.broker = this.actions;

    // Recurring work.
    turn.onEnd = () => this.#endTurn();
    turn.onEarly = () => mesh?.endTurn();
    journal.onCommitted = () => this.#onCommitted();
    this.#ticker = this.#startTicker(wheel);
  }

  #startTicker(wheel: TimerWheel): Ticker {
    const { journal, mesh } = this;
    return new Ticker({
      clock: this.#clock,
      wheel,
      turn: this.turn,
      beforeTimers: (now, late) => {
        this.lateness.note(late, now);
        this.admission.tick(now, late);
      },
      afterTimers: (now) => this.#onTick(now),
      isIdle: () =>
        journal.isIdle &&
        journal.acceptsData &&
        this.dispatcher.storeAdmission.unstored.isIdle &&
        (mesh === null || mesh.isIdle),
    });
  }

  /** Returns a visitor that restores this shard from the store. Call its `finish` afterwards. */
  restorer(): SessionRestorer {
    const clock = this.#clock;
    return new SessionRestorer({
      registry: this.sessions,
      delayed: this.delayed,
      router: this.router,
      retained: this.retained,
      levels: this.dispatcher.levels,
      room: new RestoreRoom(this.memory.ledger, { isExhausted: isHeapExhausted }),
      now: () => clock.now(),
      monotonicOf: (stored) => this.journal.log?.time.monotonicOf(stored) ?? clock.now(),
    });
  }

  /** Deletes a stored retained message that has expired or is no longer durable. */
  clearRetained({ name, bytes }: PublicationTopic): void {
    // Another shard may have stored a newer message in the meantime.
    if (this.mesh !== null && this.dispatcher.levels.keeps(name)) this.journal.log?.expired(bytes);
    else this.journal.log?.cleared(bytes);
  }

  /** True if `max_connections` is reached. */
  get #isFull(): boolean {
    const { connections, closing, settings } = this.context;
    // A client may reconnect before its old connection has closed.
    const staying = connections.size - Math.min(closing, closingMax, settings.connectionsMax);
    return staying + this.statistics.otherShards.connections >= settings.connectionsMax;
  }

  /** Returns the broker-wide limit that refuses new connections now, or null. */
  #refusalCause(): RefusalCause | null {
    const { overload } = this.admission;
    if (this.#isFull) return this.context.settings.isLimitedByOpenFiles ? "openFiles" : "connections";
    if (overload.wasMemoryOver) return "memory";
    if (!this.memory.admitsClient()) return "budget";
    return overload.loopLate ? "eventLoop" : null;
  }

  /** Accepts a new channel from `listener`. Returns null if a limit is reached or the shard is stopping. */
  accept(channel: Channel, listener: ListenerContext): ChannelOwner | null {
    const { connections } = this.context;
    const full = this.#isFull || !this.memory.admitsClient();
    if (full) this.statistics.reached(this.#isFull ? Limit.connections : Limit.memory);
    const { limiter } = listener;
    const refused =
      full ||
      !this.#accepting ||
      this.isDraining ||
      !this.admission.acceptsConnections() ||
      !limiter.enter(limiter.countsAddresses ? channel.peer.address : "");
    if (refused) {
      this.statistics.connectionsRefused++;
      if (this.isDraining) return null;
      const cause = this.#accepting ? this.#refusalCause() : null;
      if (cause !== null) this.refusals.note(cause, this.#clock.now());
      this.context.denials.report("connection refused: a limit is reached", () => ({
        action: "connect",
        clientId: null,
        address: channel.remoteAddress,
        listener: listener.name,
        reasonCode: null,
        reason: this.#accepting ? limitReached(cause, listener, channel) : "the broker is stopping",
      }));
      return null;
    }
    const connection = new Connection(channel, this.context, listener);
    connections.add(connection);
    this.statistics.connectionsAccepted++;
    this.statistics.connections++;
    return connection;
  }

  /**
   * Disconnects all clients and waits up to `timeoutMilliseconds` until everything is sent and committed. MQTT 5.0
   * clients get reason code 0x8B. Wills are published as for any other lost connection.
   */
  async stop(timeoutMilliseconds: number): Promise<void> {
    const { wills } = this.sessions;
    const deadline = this.#clock.now() + timeoutMilliseconds;
    const left = (): number => Math.max(0, Math.ceil(deadline - this.#clock.now()));
    const leftover = this.#beginStop();
    if (leftover.length > 0) await this.#closeInOrder(leftover, timeoutMilliseconds);
    const willChecks = wills.finishChecks(left());
    if (willChecks !== null) await willChecks;
    const settling = wills.finishSettling();
    if (settling !== null) await within(this.#clock, left(), settling);
    const drainMilliseconds = left();
    this.context.offlinePendingRetained.finishAll();
    this.actions.operations.acceptedLosses.save("all");
    this.actions.operations.acceptedLosses.stop();
    this.turn.flush();
    this.#warnOfDelayed();
    await this.journal.close();
    this.mesh?.receipts.stop();
    await this.#drainConnections(drainMilliseconds);
    for (const connection of this.context.connections) connection.channel.destroy();
    this.#ticker.stop();
  }

  /** Writes all acknowledged data, and acknowledges nothing more. May run before or during {@link stop}. */
  async abort(): Promise<void> {
    if (this.#accepting) this.#beginStop();
    for (const connection of this.context.connections) this.#disconnect(connection);
    this.actions.operations.stop();
    this.context.offlinePendingRetained.finishAll();
    this.turn.flush();
    await this.journal.attempted("fsync");
    if (isFailing(this.journal.state))
      this.context.dependencies.logger.error("store still failing at shutdown; unwritten data lost");
  }

  /** Closes all connections but the leftover input that follows another shard's, and returns those connections. */
  #beginStop(): Connection[] {
    const { connections, dependencies } = this.context;
    const { connectionOrder } = dependencies;
    this.#accepting = false;
    this.journal.hurry?.();
    this.dispatcher.broadcasts.finish("all");
    this.sessions.stop();
    const leftover = this.#closeDue([...connections].filter((each) => connectionOrder.holds(each)));
    for (const connection of connections) if (!connectionOrder.holds(connection)) this.#disconnect(connection);
    return leftover;
  }

  /** Closes the connections that do not have to wait for an earlier connection, and returns the others. */
  #closeDue(leftover: readonly Connection[]): Connection[] {
    const { connectionOrder } = this.context.dependencies;
    const canWait = this.sessions.wills.canStore;
    const due = leftover.filter((each) => !canWait || !connectionOrder.waits(each));
    for (const connection of due) this.#disconnect(connection);
    const rest = leftover.filter((each) => connectionOrder.holds(each));
    return rest.length < leftover.length ? this.#closeDue(rest) : rest;
  }

  /** The wills of leftover input cannot be left to the next start, which would publish them in any order. */
  async #closeInOrder(leftover: readonly Connection[], timeoutMilliseconds: number): Promise<void> {
    const { connectionOrder } = this.context.dependencies;
    const timeout = Promise.withResolvers<"timeout">();
    const timer = this.#clock.after(timeoutMilliseconds, () => timeout.resolve("timeout"));
    let rest = leftover;
    while (rest.length > 0 && (await Promise.race([timeout.promise, connectionOrder.changed()])) !== "timeout") {
      this.turn.begin();
      rest = this.#closeDue(rest);
    }
    timer.cancel();
    for (const connection of rest) this.#disconnect(connection);
  }

  #disconnect(connection: Connection): void {
    const { session } = connection;
    if (session !== null && this.context.dependencies.connectionOrder.waits(connection))
      this.sessions.wills.followLeftover(session);
    closeConnection(connection, ReasonCode.serverShuttingDown, "the server is shutting down");
  }

  #warnOfDelayed(): void {
    const { unstored: messages } = this.delayed;
    if (messages > 0)
      this.context.dependencies.logger.warn("non-durable delayed messages lost at shutdown", { messages });
  }

  /** Resolves when all connections have closed, or after the timeout. */
  async #drainConnections(timeoutMilliseconds: number): Promise<void> {
    const { connections } = this.context;
    // Closing a socket with unread input sends a reset, which discards the DISCONNECT that the peer has not read yet.
    // So half-close, keep reading, and let the peer close its side.
    const cut = (): void => {
      for (const { channel } of connections) if (channel.waitingBytes === 0) channel.destroy();
    };
    const linger = this.#clock.after(Math.min(lingerMilliseconds, timeoutMilliseconds), cut);
    await within(this.#clock, timeoutMilliseconds, this.context.allClosed());
    linger.cancel();
  }

  #onTick(now: number): void {
    this.memory.ledger.sample();
    this.memory.ledger.isProcessTight = this.context.dependencies.admission.overload.isMemoryTight;
    this.sessions.onTick(now);
    this.router.topics.onTick();
    this.dispatcher.storeAdmission.unstored.onTick(now);
    this.refusals.tick(now, this.statistics.connectionsAccepted);
    // Without a pending commit, nothing else would resume the paused clients.
    if (!this.journal.canCommit || this.journal.isIdle) this.context.resumePausedForStore();
    this.context.resumeWaitingSubscribes();
    this.#acceptCleanSessions();
    this.#disconnectCutOffClients();
    this.context.denials.flush();
    this.#followRepairs();
    this.#sweepRetained();
    this.#enforceTenantLocks();
    if (this.mesh !== null) this.mesh.onTick();
    if (this.sharedLimits !== null) this.sharedLimits.onTick();
  }

  /** A clean session needs no disk, even if the disk fails while CONNACK waits for the end of a stored session. */
  #acceptCleanSessions(): void {
    if (!isFailing(this.journal.state) || this.journal.isReplicated === true) return;
    for (const connection of this.context.waitingForCommit)
      if (connection.connackWaits && connection.session?.persistent === false)
        this.context.releaseAcksOf(connection, "now");
  }

  /** A shard that was unreachable when a tenant was suspended learns of it from the retained messages. */
  #enforceTenantLocks(): void {
    const { lockedTenants } = this.retained;
    if (lockedTenants.size > 0 && lockedTenants !== this.#lockedTenants) void closeLockedTenants(this.context);
    this.#lockedTenants = lockedTenants;
  }

  /** Disconnects clients whose durable sessions other nodes may own by now; on an isolated node, all clients. */
  #disconnectCutOffClients(): void {
    const isIsolated = this.context.rechecks?.isIsolated === true;
    if (!isIsolated && !this.journal.isTaken) return;
    for (const connection of this.context.connections) {
      const { session, keepAliveTimeoutMilliseconds } = connection;
      // A CONNECT that waits would get no response once the address has moved.
      if (!isIsolated && (session === null || session.durable === null)) continue;
      if (isIsolated && session !== null)
        this.sessions.awaited.hold(session, keepAliveTimeoutMilliseconds || willGraceMilliseconds(0));
      closeConnection(connection, ReasonCode.useAnotherServer, "this node has lost contact with its cluster");
    }
  }

  /** Removes expired retained messages, which would otherwise count towards the limits until they are requested. */
  #sweepRetained(): void {
    const now = this.#clock.now();
    if (now < this.#nextSweep && (now < this.#nextFullSweep || this.journal.acceptsData)) return;
    this.#nextSweep = now + sweepMilliseconds;
    const step = this.retained.sweep(now);
    if (step === null) return;
    this.#nextFullSweep = Infinity;
    this.#background.add(() => {
      const isDone = step();
      if (isDone) this.#nextFullSweep = this.#clock.now() + fullSweepMilliseconds;
      return isDone;
    });
    this.turn.begin();
  }

  #followRepairs(): void {
    const { repairs = 0 } = this.journal.statistics;
    if (repairs <= (this.knownRepairs ?? repairs)) return;
    this.knownRepairs = repairs;
    for (const sessions of [this.sessions.local.values(), this.sessions.queues()])
      void recordSessionsAgain(sessions, this.journal);
  }

  /** Releases everything that waited for the commit. */
  #onCommitted(): void {
    this.#followRepairs();
    this.context.releaseAcks();
    this.context.resumePausedForStore();
    this.sessions.committed();
    this.actions.operations.onCommitted();
    this.context.streams?.onCommitted();
    this.turn.begin();
  }

  /** Connects an in-process client. The store must have been restored. */
  openLocalClient(options: LocalClientOptions): LocalClient {
    const { sessions, router, journal, turn } = this;
    return new LocalClient(options, {
      sessions,
      router,
      journal,
      random: this.#random,
      beginTurn: () => turn.begin(),
      atTurnEnd: (step) => this.atTurnEnd(step),
    });
  }

  /** Calls `step` once at the end of each turn, starting with this turn, until it returns true. */
  atTurnEnd(step: () => boolean): void {
    this.#steps.push(step);
    this.turn.begin();
  }

  #endTurn(): void {
    if (this.#steps.length > 0) this.#runSteps();
    this.context.runUnfinished();
    this.context.pendingConnections.endTurn();
    if (this.#background.size > 0) {
      this.#background.run(backgroundMilliseconds);
      if (this.#background.size > 0) this.turn.again();
    }
    if (this.sharedLimits !== null) this.sharedLimits.endTurn();
    if (this.mesh !== null) this.mesh.endTurn();
    // Encoding a commit takes longer than a delivery.
    if (!this.journal.isIdle) this.turn.flushIfSmall();
    this.journal.commit();
    this.#ticker.endTurn();
  }

  #runSteps(): void {
    // New steps wait for the next turn, so a hook that keeps scheduling itself cannot block the loop.
    const steps = this.#steps;
    this.#steps = [];
    this.#steps.push(...steps.filter((step) => !step()));
    if (this.#steps.length > 0) this.turn.again();
  }
}

/** Not for a shutdown, which closes the store during reads that no client waits for. */
function logUnreadable(logger: Logger, clientId: string, error: unknown): void {
  logger.error("session queue could not be read from the store", { clientId, error: errorDetail(error) });
}

function logTimerBug(logger: Logger, error: unknown): void {
  logger.error("internal error in timer callback", { error: errorStack(error) });
}
