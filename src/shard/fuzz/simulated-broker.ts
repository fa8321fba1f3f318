// One run of Akasa, from its start to a shutdown or crash, without threads, sockets, files or real time. The histories
// in test/delivery use it.
import {
  type Clock,
  type Logger,
  ManualClock,
  type Random,
  runImmediately,
  SeededRandom,
  silentLogger,
} from "../../base/mod.ts";
import { type Config, type ConfigSettings, createConfig } from "../../config/mod.ts";
import { HookRunner, type Hooks } from "../../hooks/mod.ts";
import { type Carrier, loadMesh, LoopbackNetwork } from "../../mesh/mod.ts";
import { memoryListenerContext } from "./memory-listener-context.ts";
import { restoreShard } from "../restore-shard.ts";
import { settingsOf } from "../settings.ts";
import { Shard } from "../shard.ts";
import { PacedChannel, PacedPort } from "../../store/fuzz/paced-ports.ts";
import * as store from "../../store/mod.ts";
import { MemoryListener, type MemoryPeer, nodeTransport } from "../../transport/mod.ts";
import type { MemoryDatabase } from "../../store/fuzz/memory-database.ts";

const createMesh = await loadMesh();
const StoreServer = await store.loadStoreServer();
const SharedJournal = await store.loadSharedJournal();

const epoch = 1_700_000_000_000;
const limits = { storeBytesMax: 1e12 };

/** A broker that is still busy after this many passes is in an endless loop. */
const passesMax = 50_000;

/** A queue of deliveries between two parts of the broker. */
type Link = Pick<PacedChannel, "waiting" | "step">;

/** The broker of a history. */
export interface Setup {
  readonly shards: number;
  readonly durable: boolean;
  readonly settings: ConfigSettings;
  /** Seeds the delays of mesh batches, store ports, reads and commits. */
  readonly schedule: number;
}

/** The surroundings of a {@link SimulatedBroker}. */
export interface Machine {
  readonly database: MemoryDatabase;
  /** Milliseconds since the start of the history. */
  readonly startedAt: number;
  readonly onDropped: NonNullable<Hooks["dropped"]>;
  readonly onError: (text: string) => void;
}

/** A shard, and what would end with its thread. */
interface Thread {
  readonly shard: Shard;
  readonly listener: MemoryListener;
  readonly state: { isDead: boolean; reportedDrops: number };
}

/** The broker runs only during calls to this class. */
export class SimulatedBroker {
  readonly setup: Setup;
  readonly database: MemoryDatabase;
  readonly #clock: ManualClock;
  readonly #random: Random;
  readonly #machine: Machine;
  readonly #config: Config;
  readonly #network: LoopbackNetwork;
  /** By slot. */
  readonly #threads: Thread[] = [];

  /** The chance of each link, in percent, to make a delivery in a pass. */
  readonly #links = new Map<Link, number>();
  #server: store.StoreServer | null = null;
  #idlePasses = 0;
  #crashes = 0;

  constructor(setup: Setup, machine: Machine) {
    const { database, startedAt } = machine;
    this.#machine = machine;
    this.setup = setup;
    this.database = database;

    this.#clock = new ManualClock(epoch + startedAt);
    this.#random = new SeededRandom(setup.schedule + startedAt);
    this.#network = new LoopbackNetwork(setup.shards, this.#random);
    this.#addLinks(this.#network, database.reads, database.writes);
    this.#config = createConfig({ topic_cache_entries: 1024, ...setup.settings, shards: setup.shards });
    for (let slot = 0; slot < setup.shards; slot++) this.#openShard(this.#network.carrier(slot));
  }

  /** Milliseconds since the start of the history. */
  get now(): number {
    return this.#clock.wallTime() - epoch;
  }

  /** Statistics that must be zero once all clients have received everything. */
  get leftovers(): Record<string, number> {
    const totals = { queuedBytes: 0, unreportedDrops: 0 };
    for (const { shard, state } of this.#threads) {
      const { statistics } = shard;
      totals.unreportedDrops -= state.reportedDrops;
      totals.queuedBytes += statistics.queuedBytes;
      for (const count of statistics.messagesDropped) totals.unreportedDrops += count;
    }
    return totals;
  }

  async start(): Promise<void> {
    await this.#finish("start", Promise.all(this.#threads.map(restore)));
  }

  /** Crashes and replaces one of several shards. The slots take turns. */
  async crashShard(): Promise<void> {
    const number = this.#crashes++;
    const slot = number % this.setup.shards;
    (this.#threads[slot] as Thread).state.isDead = true;
    this.#network.cut(number);
    this.#server?.detach(slot);
    this.#network.remove(number);
    await this.advance(this.#random.below(100));
    await this.#finish("replace a shard", restore(this.#openShard(this.#network.add())));
  }

  async stop(): Promise<void> {
    const stopped = Promise.all(this.#threads.map(({ shard }) => shard.stop(5000))).then(() => this.#server?.close());
    await this.#finish("stop", stopped);
  }

  kill(): void {
    for (const { state } of this.#threads) state.isDead = true;
  }

  connect(shard: number): MemoryPeer {
    const peer = this.#threads[shard % this.setup.shards]?.listener.connect() ?? null;
    if (peer === null) throw new Error("the broker refused a connection");
    return peer;
  }

  /** Runs one iteration of the event loop, with a random part of the pending deliveries. */
  async pass(): Promise<void> {
    this.#idlePasses++;
    for (const [link, percent] of this.#links) {
      while (link.waiting > 0) {
        this.#idlePasses = 0;
        if (this.#random.below(100) >= percent) break;
        link.step();
        // As between two messages of a real port, all promise callbacks run before the next delivery.
        await new Promise((resolve) => process.nextTick(resolve));
      }
    }
    if (this.#idlePasses === 0 && this.#random.below(8) === 0) this.#clock.advance(1);
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Runs until only timers are pending, or until `isDone`. */
  async drain(isDone: () => boolean = () => false): Promise<void> {
    this.#idlePasses = 0;
    for (let passes = 0; this.#idlePasses < 4 && !isDone(); passes++) {
      if (passes > passesMax) throw new Error("the broker never becomes idle");
      await this.pass();
    }
  }

  /** Lets time pass, or less time if `isDone` returns true earlier. */
  async advance(milliseconds: number, isDone: () => boolean = () => false): Promise<void> {
    await this.drain(isDone);
    for (let left = milliseconds, step = 4; left > 0 && !isDone(); left -= step, step = Math.min(step * 5, 200)) {
      this.#clock.advance(Math.min(left, step));
      await this.drain(isDone);
    }
  }

  async #finish(action: string, work: Promise<unknown>): Promise<void> {
    const progress = { isDone: false };
    void Promise.allSettled([work]).then(() => (progress.isDone = true));
    await this.advance(30_000, () => progress.isDone);
    if (!progress.isDone) throw new Error(`the broker does not ${action}`);
    await work;
  }

  #openShard(carrier: Carrier): Thread {
    const slot = carrier.shard % this.setup.shards;
    const state = { isDead: false, reportedDrops: 0 };
    const whileAlive = (run: () => void) => (): void => (state.isDead ? undefined : run());
    const clock: Clock = {
      now: () => this.#clock.now(),
      wallTime: () => this.#clock.wallTime(),
      uptime: () => ({ boot: "boot", milliseconds: this.now }),
      after: (milliseconds, run) => this.#clock.after(milliseconds, whileAlive(run)),
    };
    const schedule = (run: () => void): void => {
      this.#idlePasses = 0;
      runImmediately(whileAlive(run));
    };
    const error: Logger["error"] = (text, fields) => {
      if (!state.isDead && !text.endsWith("rejecting durable writes"))
        this.#machine.onError(`${text} ${JSON.stringify(fields)}`);
    };
    const dropped: Machine["onDropped"] = (event, ...rest) => {
      state.reportedDrops += event.count;
      return state.isDead ? undefined : this.#machine.onDropped(event, ...rest);
    };
    const services = { clock, logger: { ...silentLogger, error } };
    const hooks = new HookRunner(services);
    hooks.use([{ name: "trace", hooks: { dropped } }]);
    const shard = new Shard(settingsOf(this.#config, 1000), {
      ...services,
      hooks,
      random: this.#random,
      transport: { ...nodeTransport, schedule },
      journal: this.#openJournal(slot, services),
      memoryUsed: () => 0,
      ...(this.setup.shards > 1 && { carrier, createMesh }),
    });
    const context = memoryListenerContext(this.#config, shard);
    const listener = new MemoryListener(shard.turn, (channel) => shard.accept(channel, context));
    return (this.#threads[slot] = { shard, listener, state });
  }

  #addLinks(...links: Link[]): void {
    for (const link of links) this.#links.set(link, [15, 50, 80, 95][this.#random.below(4)] as number);
  }

  #openJournal(shardIndex: number, { clock, logger }: { clock: Clock; logger: Logger }): store.Journal {
    const { durable, shards } = this.setup;
    if (!durable) return new store.MemoryJournal();
    const disk = { path: "simulated", database: this.database, close: () => this.database.close() };
    const services = { clock, pace: clock, logger };
    if (shards === 1) return new store.LocalJournal(disk, limits, services);
    this.#server ??= new StoreServer(new store.StoreWriter(disk, limits, { pace: this.#clock, logger }), shards);
    const directions = [new PacedChannel(), new PacedChannel()] as const;
    this.#addLinks(...directions);
    const [storeEnd, port] = PacedPort.pair<store.FromStore, store.ToStore>(directions);
    this.#server.attach(shardIndex, storeEnd);
    return new SharedJournal({ port, shardIndex, lease: null, flushPolicy: store.localFlushPolicy, ...services });
  }
}

async function restore({ shard }: Thread): Promise<void> {
  await shard.mesh?.met();
  await restoreShard(shard, shard.journal, silentLogger);
}
