import { type Logger, pause, SeededRandom, Lease } from "../../../src/foundation/base/mod.ts";
import {
  hasPartialSnapshot,
  homeSlots,
  type LogRetention,
  NodeLog,
  slotsMax,
  repeatDuring,
  ReplicatedWriter,
  TakeoverWatch,
} from "../../../src/server/cluster/mod.ts";
import { createConfig } from "../../../src/foundation/config/mod.ts";
import { JoiningShard } from "../../fixtures/shard/joining-shard.ts";
import { PacedPort, PacedChannel } from "../../fixtures/store/paced-ports.ts";
import {
  type FromStore,
  isFailing,
  loadSessionDirectory,
  loadSharedJournal,
  loadStoreServer,
  type StoreServer,
  StoreWriter,
  type ToStore,
} from "../../../src/storage/store/mod.ts";
import { type MemoryListener, nodeTransport } from "../../../src/network/transport/mod.ts";
import { SimulatedDisk } from "../../fixtures/store/simulated-disk.ts";
import {
  type EtcdReach,
  leaseMilliseconds,
  type Members,
  type SimulatedEtcd,
  SimulatedEtcdClient,
} from "../../fixtures/cluster/simulated-etcd.ts";
import { type Network, SimulatedCarrier, SimulatedRelay } from "../../fixtures/cluster/simulated-relay.ts";
import { Life, type Timeline } from "../../fixtures/base/timeline.ts";
import type { SimulatedVersions } from "./lifecycle-faults.ts";
import { copyIfBehind, type Machine, retentionOf, type RetentionParts } from "./simulated-retention.ts";

const Directory = await loadSessionDirectory();
const Server = await loadStoreServer();
const SharedJournal = await loadSharedJournal();

/** Log messages that report an internal error or lost data. */
const fatalMessage = /\bbug\b|internal error|(?:cannot|could not) be read|read failed|has lost|messages lost/;

/** The indexes of the nodes. */
export const nodeIndexes: readonly number[] = [0, 1, 2];

const config = { ...createConfig({ durability: "local" }), shards: slotsMax };

/** As in `ClusterNode` and `Incarnation`. */
const [lookMilliseconds, arrivalMilliseconds, meetMilliseconds, remainingSlotsMilliseconds] = [250, 5000, 5000, 1000];
const confirmMilliseconds = 400;

/** What all nodes of a history have in common. */
export interface Surroundings {
  readonly timeline: Timeline;
  readonly etcd: SimulatedEtcd;
  readonly network: Network;
  readonly versions: SimulatedVersions;
  /** The home node of each slot. */
  readonly homes: readonly number[];
  /** All machines, by node index. */
  readonly machines: readonly Machine[];
  /** Adds a line to the history. */
  readonly note: (text: string) => void;
}

/** A shard, as if in a thread of its own. */
export type RunningShard = JoiningShard & { readonly life: Life; readonly number: number };

/** A machine: its disk and its way to etcd outlast the runs of its node. */
export class SimulatedNode {
  readonly index: number;
  readonly disk: SimulatedDisk = new SimulatedDisk();
  readonly reach: EtcdReach = { state: "good", lagMilliseconds: 1 };
  /** Null: its process has ended. */
  run: NodeRun | null = null;
  readonly #surroundings: Surroundings;
  readonly #millisecondsAhead: number;
  #runs = 0;

  constructor(index: number, surroundings: Surroundings) {
    this.index = index;
    this.#surroundings = surroundings;
    this.#millisecondsAhead = surroundings.timeline.random.below(500);
  }

  start(): void {
    if (this.run !== null) return;
    const life = new Life(this.#surroundings.timeline, this.#millisecondsAhead);
    this.run = new NodeRun(this, `${this.index}.${++this.#runs}`, life, this.#surroundings);
  }

  kill(): void {
    this.run?.end();
    this.run = null;
  }
}

/**
 * One life of a node. It puts the product's parts together and looks after places in the steps of `Incarnation`,
 * `ClusterNode` and `ShardThreads`, which cannot run here: they need sockets and threads.
 */
export class NodeRun {
  readonly name: string;
  readonly life: Life;
  /** Its shards, by their places. */
  readonly shards: Map<number, RunningShard> = new Map();
  /** The listeners of the shards in the home slots. Empty until the node accepts clients. */
  readonly listeners: MemoryListener[] = [];
  readonly homeSlots: readonly number[];
  readonly #slots: readonly number[];
  /** Run when it ends. */
  readonly onEnd: (() => void)[] = [];
  readonly retention: LogRetention;
  readonly #parts: RetentionParts;
  readonly #node: SimulatedNode;
  readonly #surroundings: Surroundings;
  readonly #etcd: SimulatedEtcd;
  readonly #client: SimulatedEtcdClient;
  readonly #relay: SimulatedRelay;
  readonly #log: NodeLog;
  readonly #lease: Lease;
  readonly #versions: ReturnType<SimulatedVersions["start"]>;
  /** Set by {@link stopShards}, and resolved when the shards have stopped. */
  #stopped: PromiseWithResolvers<void> | null = null;

  constructor(node: SimulatedNode, name: string, life: Life, surroundings: Surroundings) {
    this.name = name;
    this.life = life;
    this.#node = node;
    this.#surroundings = surroundings;
    this.#slots = [...surroundings.homes.keys()];
    this.homeSlots = homeSlots(surroundings.homes, node.index);
    this.#etcd = surroundings.etcd;
    this.#client = new SimulatedEtcdClient(surroundings.etcd, life, node.reach);
    this.#versions = surroundings.versions.start(node.index);
    const { protocol } = this.#versions;
    this.#relay = new SimulatedRelay(surroundings.network, life, { node: node.index, run: name, protocol });
    this.#log = new NodeLog({ client: this.#client, node: node.index, clock: life });
    this.#lease = new Lease(life);
    const { etcd, machines, network } = surroundings;
    const reaches = (other: number): boolean => !network.between(node.index, other).isBroken;
    const logger = this.#loggerOf(`node ${name}`);
    const [client, log] = [this.#client, this.#log];
    this.#parts = { index: node.index, run: name, life, logger, etcd, client, log, machines, reaches };
    this.retention = retentionOf(this.#parts, () => {
      if (this.retention.isJoined && this.retention.replica === null) this.#gone("etcd is out of space");
    });
    life.watch(this.retention.run());
    life.watch(this.#live());
  }

  /** True if etcd does not list this incarnation. The node runs on until it learns of its eviction. */
  get isEvicted(): boolean {
    return this.#etcd.read().nodes.get(this.#node.index)?.run !== this.name;
  }

  end(): void {
    this.life.end();
    for (const run of this.onEnd) run();
  }

  /** Stops the shards cleanly. Call `end` afterwards. */
  stopShards(): Promise<void> {
    return (this.#stopped ??= Promise.withResolvers()).promise;
  }

  async #live(): Promise<void> {
    const { life } = this;
    await this.#waitForSpace();
    this.retention.isJoined = true;
    await this.#enter();
    await copyIfBehind(this.#parts, ({ nodes }) => this.#relay.setPeers(nodes));
    const { writer, store } = await this.#open(this.#log);
    const rounds = await this.#begin(writer, store);
    const first = Array.from(rounds, ([slot, round]) => this.#startShard(store, slot, round).started);
    let startedAt = Infinity;
    const listen = (): void => {
      for (const slot of rounds.keys()) this.#listen(slot);
      startedAt = life.now();
    };
    life.watch(Promise.all(first).then(listen));
    while (this.#stopped === null) {
      await this.#look(writer, store, startedAt);
      await pause(life, lookMilliseconds);
    }
    await Promise.all(Array.from(this.shards.keys(), (slot) => this.#stopShard(writer, store, slot)));
    this.#stopped.resolve();
  }

  #listen(slot: number): void {
    // The shard is missing if the node was stopped while the shard started.
    const running = this.shards.get(slot);
    if (running !== undefined && this.homeSlots.includes(slot)) this.listeners.push(running.listen());
  }

  async #open(log: NodeLog): Promise<{ readonly writer: ReplicatedWriter; readonly store: StoreServer }> {
    const { life, run, logger } = this.#parts;
    const replica = new StoreWriter(this.#node.disk.open(life), { storeBytesMax: 1e12 }, { pace: life, logger });
    const parts = {
      log,
      logId: 1n,
      replica,
      directory: new Directory(),
      run,
      frames: this.#relay,
      clock: life,
      logger,
      protocol: this.#versions.protocol,
    };
    const writer = await ReplicatedWriter.open({ ...parts, onFenced: () => this.#gone("log append was fenced") }, "");
    const store = new Server(writer, slotsMax, this.#lease, () => this.#slots.length);
    writer.given = () => store.lastNumbers;
    return { writer, store };
  }

  /** As in `waitForSpace`: applies the log without registering, until the NOSPACE alarm is cleared. */
  async #waitForSpace(): Promise<void> {
    const { life, retention } = this;
    const hasAlarm = (): boolean | undefined => retention.usage?.hasAlarm;
    while (hasAlarm() === undefined) await pause(life, 20);
    if (await hasPartialSnapshot(this.#node.disk.copyTarget())) while (hasAlarm() === true) await pause(life, 20);
    if (hasAlarm() === false) return;
    const { writer, store } = await this.#open(
      new NodeLog({ client: this.#client, node: this.#node.index, clock: life }),
    );
    await store.follow();
    retention.replica = writer;
    writer
      .follow(() => (retention.replica = null))
      .catch(() => {
        // The node copies a snapshot once it has registered.
      });
    while (hasAlarm() === true) await pause(life, 20);
    retention.replica = null;
    await writer.close();
    // The engine finishes a pending write before it closes, which the simulated disk does not.
    await pause(life, 1000);
  }

  async #enter(): Promise<void> {
    const { index } = this.#node;
    const asked = this.life.now();
    let begun = 0;
    // A question that is late must not bring back a run that is over.
    const enter = (): number => (begun ||= this.life.isOver ? 0 : this.#etcd.enter(index, this.name));
    const negotiated = (): number => {
      if (!this.life.isOver) this.#versions.negotiate();
      return enter();
    };
    this.#log.begin(await this.#retryUntilAvailable(negotiated));
    this.#lease.extend(asked + leaseMilliseconds);
    this.life.watch(this.#renew());
    this.life.watch(this.#watchLease());
    this.#keepConfirming();
  }

  /** Catches up with the log; answers the places with which it begins, each with its round. */
  async #begin(writer: ReplicatedWriter, store: StoreServer): Promise<ReadonlyMap<number, number>> {
    const { index } = this.#node;
    const follow = async (): Promise<void> => {
      this.retention.replica = writer;
      // After a loss, the pause never ends, because this life is over.
      const caughtUp = writer.follow((reason) => this.#gone(reason)).catch(() => pause(this.life, 0));
      await repeatDuring(this.life, caughtUp, async () => this.#log.checkProgress(await this.#log.end()));
    };
    await this.#meetAll(Infinity);
    const state = await this.#read();
    const slots = this.#slots;
    const isFirst = !slots.some((slot) => isLive(state, slot));
    const rounds = isFirst ? await this.#retryUntilAvailable(() => this.#etcd.assign(slots, index, state)) : null;
    if (rounds !== null) {
      await follow();
      const isMoving = await writer.local.hasMarks();
      const first = isMoving ? slots : this.homeSlots;
      store.beginning = first.length;
      if (!isMoving) await store.follow();
      return new Map(first.map((slot) => [slot, rounds[slot] as number]));
    }
    await store.follow();
    await follow();
    await this.#retryUntilAvailable(() => this.#etcd.ready(index, this.name));
    for (let until = Infinity; ; await pause(this.life, 50)) {
      const now = await this.#read();
      const owned = [...now.slots].filter(([slot, { run }]) => run === this.name && this.homeSlots.includes(slot));
      if (owned.length > 0) until = Math.min(until, this.life.now() + remainingSlotsMilliseconds);
      if (owned.length === this.homeSlots.length || this.life.now() >= until) {
        await this.#meetAll(meetMilliseconds);
        return new Map(owned.map(([slot, { round }]) => [slot, round]));
      }
      for (const slot of this.homeSlots) if (!isLive(now, slot)) await this.#assign(slot, index, now);
    }
  }

  async #meetAll(patience: number): Promise<void> {
    for (const since = this.life.now(); this.life.now() - since < patience; await pause(this.life, 50)) {
      const state = await this.#read();
      if ([...state.slots.values()].every(({ node }) => this.#relay.hasMet(node))) return;
    }
  }

  /** Takes over places of nodes that are gone, and gives back those of nodes that have returned. */
  async #look(writer: ReplicatedWriter, store: StoreServer, startedAt: number): Promise<void> {
    const { index } = this.#node;
    const state = await this.#read();
    const isStarting = startedAt === Infinity;
    if (!isStarting && state.nodes.get(index)?.isReady === false)
      await this.#client.ask(() => this.#etcd.ready(index, this.name));
    for (const [slot, home] of this.#surroundings.homes.entries()) {
      const isOwn = state.slots.get(slot)?.run === this.name;
      const isHomeReady = home !== index && state.nodes.get(home)?.isReady === true && this.#relay.reaches(home);
      const isArriving = home !== index && state.nodes.has(home) && this.life.now() - startedAt < arrivalMilliseconds;
      const isEmpty = !this.shards.has(slot);
      if (isOwn && isHomeReady && (isEmpty || !isStarting)) {
        const running = this.shards.get(slot);
        if (running?.isStarted === true && running.shard.mesh?.claims.drain() === false) continue;
        await repeatDuring(this.life, this.#stopShard(writer, store, slot), () => this.#read());
        const now = await this.#read();
        if (now.slots.get(slot)?.run === this.name) await this.#assign(slot, home, now);
      } else if (isOwn ? isEmpty && !isArriving : !isHomeReady && !isFailing(writer.state) && !isLive(state, slot)) {
        const round = isStarting ? null : await this.#assign(slot, index, state);
        if (round !== null)
          this.life.watch(this.#startShard(store, slot, round).started.then(() => this.#listen(slot)));
      }
    }
  }

  #startShard(store: StoreServer, slot: number, round: number): RunningShard {
    const life = this.life.thread();
    const { timeline } = life;
    const number = round * slotsMax + slot;
    const logger = this.#loggerOf(`shard ${number}`);
    this.#surroundings.note(`node ${this.name} starts shard ${number} at place ${slot}`);
    const ways = [new PacedChannel(), new PacedChannel()] as const;
    ways[0].onSent = () => void life.after(timeline.delay(0.1), () => ways[0].step());
    ways[1].onSent = () => void this.life.after(timeline.delay(0.1), () => ways[1].step());
    const [storeEnd, port] = PacedPort.pair<FromStore, ToStore>(ways);
    store.attach(slot, storeEnd);
    const journal = new SharedJournal({ port, shardIndex: slot, lease: this.#lease, clock: life });
    const carrier = new SimulatedCarrier(number, life);
    this.#relay.add(carrier);
    const transport = { ...nodeTransport, schedule: (run: () => void) => void life.after(0, run) };
    const services = { clock: life, random: new SeededRandom(number), logger, memoryUsed: () => 0 };
    const shard = new JoiningShard(config, { ...services, journal, carrier, transport });
    const running = Object.assign(shard, { life, number });
    life.watch(running.started);
    this.shards.set(slot, running);
    return running;
  }

  async #stopShard(writer: ReplicatedWriter, store: StoreServer, slot: number): Promise<void> {
    const running = this.shards.get(slot);
    if (running === undefined) return;
    const { life, shard, number, started } = running;
    this.#surroundings.note(`node ${this.name} stops shard ${number}`);
    const timeout = config.shutdown_timeout_seconds * 1000;
    await Promise.race([started.then(() => shard.stop(timeout)), pause(this.life, timeout + 1000)]);
    await pause(this.life, life.timeline.delay(2));
    life.end();
    this.shards.delete(slot);
    store.detach(slot);
    store.forget(slot);
    await writer.appended();
    this.#relay.remove(number);
    this.#surroundings.note(`shard ${number} has ended`);
  }

  async #renew(): Promise<void> {
    for (;;) {
      await pause(this.life, leaseMilliseconds / 4);
      const asked = this.life.now();
      const renewed = await this.#client.ask(() => this.#etcd.renew(this.name));
      if (renewed?.answer === false) return this.#gone("lease expired");
      if (renewed !== null) this.#lease.extend(asked + leaseMilliseconds);
    }
  }

  async #watchLease(): Promise<void> {
    const watch = new TakeoverWatch();
    for (;;) {
      await pause(this.life, 100);
      const contact = { isLeaseOver: this.#lease.isOver, peers: nodeIndexes.length - 1, audible: this.#relay.audible };
      this.#lease.isTaken = watch.mayBeTaken(contact, this.life.now());
    }
  }

  /** As in `Incarnation`: lets the shards accept messages while a peer is silent. Requests overlap. */
  #keepConfirming(): void {
    const askedAt = this.life.now();
    const confirm = async (): Promise<void> => {
      const asked = await this.#client.ask(() => this.#etcd.read());
      if (asked?.answer.nodes.get(this.#node.index)?.run === this.name) this.#relay.confirmMembership(askedAt);
    };
    this.life.watch(confirm());
    this.life.after(confirmMilliseconds, () => this.#keepConfirming());
  }

  /** The others have taken this run for dead: the node joins them again, with what its disk has. */
  #gone(sign: string): void {
    if (this.life.isOver) return;
    this.#surroundings.note(`node ${this.name} is taken for dead: ${sign}`);
    void this.#client.ask(() => this.#etcd.revoke(this.name));
    this.#node.kill();
    this.#node.start();
  }

  async #read(): Promise<Members> {
    const state = await this.#retryUntilAvailable(() => this.#etcd.read());
    if (state.nodes.get(this.#node.index)?.run !== this.name) {
      this.#gone("node is no longer registered in etcd");
      // For ever, since its life is over.
      await pause(this.life, 0);
    }
    this.#versions.negotiate();
    this.#log.checkProgress(state.end);
    this.#relay.setPeers(state.nodes);
    return state;
  }

  /** Answers the round; null: something has changed meanwhile, or etcd has not answered. */
  async #assign(slot: number, node: number, seen: Members): Promise<number | null> {
    return (await this.#client.ask(() => this.#etcd.assign([slot], node, seen)))?.answer?.[0] ?? null;
  }

  async #retryUntilAvailable<Answer>(question: () => Answer): Promise<Answer> {
    for (;;) {
      const asked = await this.#client.ask(question);
      if (asked !== null) return asked.answer;
    }
  }

  /** What the product takes for a bug of its own ends the history. */
  #loggerOf(who: string): Logger {
    const tell = (message: string, fields: object = {}): void => {
      const line = `${who}: ${message} ${JSON.stringify(fields)}`;
      this.#surroundings.note(line);
      if (fatalMessage.test(message)) this.life.timeline.fail(new Error(line));
    };
    return { debugEnabled: false, debug: () => {}, info: tell, warn: tell, error: tell };
  }
}

/** True if a place has a shard on a node that runs. */
function isLive({ nodes, slots: owners }: Members, slot: number): boolean {
  const entry = owners.get(slot);
  return entry !== undefined && nodes.get(entry.node)?.run === entry.run;
}
