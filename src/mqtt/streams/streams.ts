import type { Random, Timer } from "../../foundation/base/mod.ts";
import { destinationFilters } from "../../foundation/config/mod.ts";
import { type ConnectionContext, forEachConnection } from "../connection/mod.ts";
import { localName, tenantField, tenantOf, type TopicFilter } from "../../foundation/protocol/mod.ts";
import { quotasOf } from "../session/mod.ts";
import type {
  DestinationDefinition,
  DestinationStatus,
  StreamCursor,
  StreamPosition,
  StreamResponse,
} from "../../storage/store/mod.ts";
import { parsePosition, type PositionResult } from "./address.ts";
import { limitsOf, withAgreedLimits, withEditedLimits, withLimits } from "./agreed-limits.ts";
import { DestinationAppender } from "./appender.ts";
import { ClientSubscriptions } from "./client-subscriptions.ts";
import { ConsumerGroups } from "./consumer-groups.ts";
import { Destinations, type KnownDestination } from "./destinations.ts";
import { QueuePump } from "./queue-pump.ts";
import { Readers } from "./readers.ts";
import { StreamAccess } from "./stream-access.ts";

/** Dependencies of {@link Streams}. */
export interface StreamsDependencies {
  /** Its journal must have a store. */
  readonly context: ConnectionContext;
  readonly random: Random;
  /** Calls `step` at the end of each turn until it returns true. */
  readonly atTurnEnd: (step: () => boolean) => void;
  /** The name of the cluster node; empty for a standalone broker. */
  readonly node: string;
}

/** Interval of the sweep for expired messages. */
const tickMilliseconds = 1000;

/** Ticks between searches for lapsed claims and newly allowed messages, and between warnings about dead letters. */
const ticksPerRescan = 5;

/** A long queue is searched less often, so that this many messages are read per tick on average. */
const rescannedPerTick = 1000;

/** The streams and queues of one shard. */
export class Streams {
  readonly access: StreamAccess;
  readonly destinations: Destinations;
  readonly readers: Readers;
  readonly groups: ConsumerGroups;
  /** By the identifier of a queue or consumer group. */
  readonly pumps: Map<number, QueuePump> = new Map();
  readonly #dependencies: StreamsDependencies;
  readonly #appender: DestinationAppender;
  readonly #subscriptions: ClientSubscriptions;
  /** Called after destinations were created, updated or deleted. */
  readonly #observers = new Set<() => void>();
  /** The destinations of this node's configuration. */
  #configured: readonly DestinationDefinition[] = [];
  /** By queue name: the dead letters that have not been logged yet. */
  readonly #newDeadLetters = new Map<string, number>();
  #hasDeclared = false;
  /** The number of running declarations. */
  #declaring = 0;
  #ticks = 0;
  #timer: Timer | null = null;

  private constructor(dependencies: StreamsDependencies) {
    const { journal, loop, logger, statistics } = dependencies.context.dependencies;
    this.#dependencies = dependencies;
    this.access = new StreamAccess(journal, loop, logger);
    this.readers = new Readers({ access: this.access, logger, statistics, atTurnEnd: dependencies.atTurnEnd });
    this.destinations = new Destinations(this.access, {
      defined: () => this.#defined(),
      changed: (known, before) => this.#changed(known, before),
    });
    const hasMembers = (id: number): boolean => (this.pumps.get(id)?.workers.size ?? 0) > 0;
    const hasIdleMember = (id: number): boolean => this.pumps.get(id)?.hasIdleWorker === true;
    this.groups = new ConsumerGroups({
      access: this.access,
      destinations: this.destinations,
      logger,
      hasMembers,
      hasIdleMember,
    });
    const hasQuota = (name: string): boolean => this.quotaOf(name) < Infinity;
    this.#appender = new DestinationAppender(journal, this.access.log, dependencies.context.dependencies, hasQuota);
    this.#subscriptions = new ClientSubscriptions(this);
  }

  /** Loads the destinations. From then on, published messages are appended to them. */
  static async open(dependencies: StreamsDependencies): Promise<Streams> {
    const streams = new Streams(dependencies);
    dependencies.context.streams = streams.#subscriptions;
    await streams.destinations.refresh("own");
    streams.destinations.follow();
    return streams;
  }

  /**
   * Releases the messages that this slot's previous shard held. Call once, between the restore and the first client.
   * @param slotsEnd the number of slots of a standalone broker, which may have had more before; null in a cluster
   */
  restart(slotsEnd: number | null): void {
    if (this.#queues().length > 0) this.access.record({ kind: "restart", slotsEnd });
  }

  /** Stores the destinations of this node's configuration. Those that it no longer has become inactive. */
  async declare(configured: readonly DestinationDefinition[], cause: "start" | "reload"): Promise<void> {
    this.#declaring++;
    const previous = this.#configured;
    this.#configured = configured;
    try {
      const definitions = this.#agreed(configured).map((agreed, index) => {
        const before = previous.find(({ kind, name }) => kind === agreed.kind && name === agreed.name);
        return cause === "start" ? agreed : withEditedLimits(agreed, configured[index] ?? agreed, before);
      });
      this.#warnOfDrift(definitions);
      await this.#store(definitions);
    } finally {
      this.#declaring--;
    }
    this.#correctWantedLimits();
  }

  async #store(definitions: readonly DestinationDefinition[]): Promise<void> {
    const { node, context } = this.#dependencies;
    const wanted = new Set(definitions.map((definition) => JSON.stringify(definition)));
    const isOwn = (nodes: readonly string[] | null): boolean =>
      nodes?.some((each) => node === "" || each === "" || each === node) === true;
    const own = [...this.destinations.all.values()]
      .map(({ destination }) => destination)
      .filter(({ declaredBy }) => isOwn(declaredBy));
    const time = { now: this.access.now(), ...(node === "" && !this.#hasDeclared ? { isStartup: true } : {}) };
    this.#hasDeclared = true;
    const isStored = own.every(
      ({ definition, declaredBy }) => wanted.has(JSON.stringify(definition)) && declaredBy?.includes(node),
    );
    if (isStored && own.length === wanted.size) return;
    this.#warnOfConflicts(definitions);
    const isCommitted = await this.access.commit({ kind: "declare", node, definitions, ...time });
    if (isCommitted) await this.destinations.refresh("own");
    else this.#defined();
    for (const { definition } of own) {
      if (this.isDeclared(definition)) continue;
      const fields = { kind: definition.kind, name: localName(definition.name), ...tenantField(definition.name) };
      const message = "stream or queue was removed from the configuration; keeping its data until it is deleted";
      if (this.access.slot === 0 || node !== "") context.dependencies.logger.warn(message, fields);
    }
  }

  /** Stores the configured destinations that were deleted with their tenant. */
  async declareAgain(): Promise<void> {
    const isMissing = this.#configured.some(
      ({ kind, name }) =>
        this.destinations.find(kind, name)?.destination.declaredBy?.includes(this.#dependencies.node) !== true,
    );
    if (isMissing) await this.declare(this.#configured, "start");
  }

  /** Notes the destinations of this node's configuration, which another shard of the node has stored. */
  adopt(definitions: readonly DestinationDefinition[]): void {
    this.#configured = definitions;
  }

  /** Withdraws the declarations of all nodes that are not among the cluster's members. */
  keepDeclarationsOf(members: readonly string[]): void {
    const nodes = new Set([...this.destinations.all.values()].flatMap((known) => known.destination.declaredBy ?? []));
    for (const node of nodes) {
      if (node === "" || members.includes(node)) continue;
      this.access.record({ kind: "declare", node, definitions: [], now: this.access.now() });
    }
  }

  /** True if this node's configuration declares the destination. */
  isDeclared({ kind, name }: Pick<DestinationDefinition, "kind" | "name">): boolean {
    return this.#configured.some((each) => each.kind === kind && each.name === name);
  }

  /** Returns the `max_queued_bytes` of the tenant that owns a destination; Infinity if there is none. */
  quotaOf(name: string): number {
    const { settings } = this.#dependencies.context.dependencies.sessions;
    const tenant = tenantOf(name);
    return tenant === undefined ? Infinity : quotasOf(settings, tenant).queuedBytesMax;
  }

  /** Returns how many streams and queues the quota of a tenant allows. */
  destinationsMaxOf(tenant: string): number {
    return quotasOf(this.#dependencies.context.dependencies.sessions.settings, tenant).destinationsMax;
  }

  /** Calls `observer` after destinations were created, updated or deleted. */
  observe(observer: () => void): Disposable {
    this.#observers.add(observer);
    return { [Symbol.dispose]: () => void this.#observers.delete(observer) };
  }

  /** Parses the position of a filter, relative to the current time. */
  parsePosition(text: string): PositionResult {
    return parsePosition(text, this.access.loop.wallTime());
  }

  /** Resolves a position whose `since` is wall clock time. Returns null if the stream is gone. */
  seek(id: number, position: StreamPosition, filter: TopicFilter | null): Promise<StreamResponse<"seek">> {
    const stored =
      position.kind === "since" ? { ...position, time: position.time + this.access.log.time.shift } : position;
    return this.access.read({ kind: "seek", id, position: stored, filter, consistency: "all" });
  }

  /** Returns the stored position of a session's subscription, or null if it has none in this stream. */
  async cursorOf(id: number, session: number | null, filter: string): Promise<number | null> {
    return (await this.storedCursor(id, session, filter))?.offset ?? null;
  }

  /** Like {@link cursorOf}, but returns the whole cursor. */
  async storedCursor(id: number, session: number | null, filter: string): Promise<StreamCursor | null> {
    if (session === null) return null;
    // The client's previous connection may have recorded its position moments ago.
    await this.access.written();
    const cursors = await this.access.read({ kind: "cursorsOfSession", session, consistency: "all" });
    return cursors.find((cursor) => cursor.id === id && cursor.filter === filter) ?? null;
  }

  /** See {@link DestinationAppender.isFull}. */
  isFull(id: number): boolean {
    return this.#appender.isFull(id);
  }

  pumpOf(queue: KnownDestination): QueuePump {
    const { context, atTurnEnd, random } = this.#dependencies;
    const { statistics, hooks } = context.dependencies;
    const newKey = (): string => `${this.access.slot}-${random.below(2 ** 31)}`;
    const { id } = queue.destination;
    const group = this.destinations.groups.get(id);
    const window = group && this.groups.windowOf(group);
    const pump =
      this.pumps.get(id) ?? new QueuePump(queue, { access: this.access, statistics, hooks, atTurnEnd, newKey, window });
    this.pumps.set(id, pump);
    return pump;
  }

  /** Call before the shard closes its connections. */
  stop(): void {
    this.access.isStopped = true;
    this.#timer?.cancel();
    for (const pump of this.pumps.values()) pump.stop();
  }

  #agreed(configured: readonly DestinationDefinition[]): readonly DestinationDefinition[] {
    const { node } = this.#dependencies;
    if (node === "") return configured;
    return configured.map((own) =>
      withAgreedLimits(own, node, this.destinations.find(own.kind, own.name)?.destination),
    );
  }

  /** Nodes that start at the same time overwrite each other's wanted limits, so each node repeats its own. */
  #correctWantedLimits(): void {
    const { node } = this.#dependencies;
    for (const own of node !== "" && this.#hasDeclared && this.#declaring === 0 ? this.#configured : []) {
      const stored = this.destinations.find(own.kind, own.name)?.destination;
      if (own.kind !== "stream" || stored?.definition.kind !== "stream" || !stored.definition.wantedLimits) continue;
      const wanted = stored.definition.wantedLimits[node] ?? limitsOf(stored.definition);
      if (JSON.stringify(wanted) === JSON.stringify(limitsOf(own)) || !stored.declaredBy?.includes(node)) continue;
      const definition = withAgreedLimits(withLimits(stored.definition, limitsOf(own)), node, stored);
      this.access.record({ kind: "define", definition, now: this.access.now() });
    }
  }

  #warnOfDrift(agreed: readonly DestinationDefinition[]): void {
    const { logger } = this.#dependencies.context.dependencies;
    for (const [index, own] of this.#configured.entries()) {
      if (settingsOf(own) === settingsOf(agreed[index])) continue;
      const message = "configuration drift: stream has lower limits on this node; keeping the cluster's limits";
      logger.warn(message, { stream: localName(own.name), ...tenantField(own.name) });
    }
  }

  #warnOfConflicts(definitions: readonly DestinationDefinition[]): void {
    const { node, context } = this.#dependencies;
    for (const definition of node === "" ? [] : definitions) {
      const { kind, name } = definition;
      const stored = this.destinations.find(kind, name)?.destination;
      const others = stored?.declaredBy?.filter((other) => other !== node && other !== "").join(" ") ?? "";
      if (others === "" || settingsOf(stored?.definition) === settingsOf(definition)) continue;
      const message = "stream or queue is configured differently on other nodes; applying this node's settings to all";
      context.dependencies.logger.warn(message, { kind, name: localName(name), ...tenantField(name), others });
    }
  }

  #defined(): void {
    const { context } = this.#dependencies;
    const { all } = this.destinations;
    const pending = this.#configured.filter(({ kind, name }) => this.destinations.find(kind, name) === null);
    this.#appender.define(
      all.values(),
      pending.flatMap((definition) => destinationFilters(definition)),
    );
    // Another node may have deleted a destination that this node still declares.
    if (pending.length > 0)
      this.access.record({
        kind: "declare",
        node: this.#dependencies.node,
        definitions: this.#agreed(this.#configured),
      });
    this.#correctWantedLimits();
    context.dependencies.dispatcher.appender = this.#appender.isEmpty ? null : this.#appender;
    for (const [id, pump] of this.pumps) {
      if (this.destinations.get(id) !== undefined) continue;
      pump.stop();
      this.pumps.delete(id);
    }
    void forEachConnection(context, (connection) => {
      if (connection.session !== null) this.#subscriptions.resumed(connection, connection.session);
    });
    for (const observer of this.#observers) observer();
    if (this.#timer === null) this.#tick();
  }

  #changed({ destination, status }: KnownDestination, before: DestinationStatus): void {
    const { id, definition } = destination;
    this.groups.changed(id);
    if (status.queue === null) {
      this.readers.changed(id);
      return;
    }
    this.pumps.get(id)?.changed();
    const added = status.queue.deadLetters - (before.queue?.deadLetters ?? 0);
    if (added <= 0 || this.access.slot !== 0) return;
    this.#newDeadLetters.set(definition.name, (this.#newDeadLetters.get(definition.name) ?? 0) + added);
  }

  /** Returns the queues and the windows of consumer groups. */
  #queues(): KnownDestination[] {
    const { all, groups } = this.destinations;
    return [...all.values(), ...groups.values()].filter(({ status }) => status.queue !== null);
  }

  #tick(): void {
    const queues = this.#queues();
    const isOn = queues.length > 0 && !this.access.isStopped;
    this.#timer = isOn ? this.access.loop.after(tickMilliseconds, () => this.#onTick(queues)) : null;
  }

  #onTick(queues: readonly KnownDestination[]): void {
    this.#ticks++;
    for (const group of this.destinations.groups.values()) this.groups.windowOf(group).tick();
    for (const known of queues) {
      const { queue } = known.status;
      if (
        queue === null ||
        queue.messages + queue.deadLetters === 0 ||
        this.destinations.get(known.destination.id) === undefined
      )
        continue;
      if (this.access.slot === 0) void this.pumpOf(known).expiry.run();
      const interval = Math.max(ticksPerRescan, Math.floor(queue.messages / rescannedPerTick));
      if (this.#ticks % interval === 0) this.pumps.get(known.destination.id)?.recheck();
    }
    if (this.#ticks % ticksPerRescan === 0) this.#logDeadLetters();
    this.#tick();
  }

  #logDeadLetters(): void {
    const { logger } = this.#dependencies.context.dependencies;
    for (const [queue, messages] of this.#newDeadLetters) {
      const fields = { queue: localName(queue), ...tenantField(queue), messages };
      logger.warn("queue messages used up their attempts; keeping them as dead letters", fields);
    }
    this.#newDeadLetters.clear();
  }
}

function settingsOf(definition: DestinationDefinition | undefined): string {
  return JSON.stringify({ ...definition, wantedLimits: undefined });
}
