import { type Clock, ManualClock, silentLogger, systemClock, Lease } from "../../base/mod.ts";
import type { ConfigSettings } from "../../config/mod.ts";
import type { BreakableStore } from "../../store/fuzz/breakable-store.ts";
import { PacedPort, PacedChannel } from "../../store/fuzz/paced-ports.ts";
import {
  type FromStore,
  DiskStore,
  loadSessionDirectory,
  loadSharedJournal,
  type SharedJournal,
  loadStoreServer,
  type StoreServer,
  StoreWriter,
  type ToStore,
} from "../../store/mod.ts";
import { restoreShard } from "../restore-shard.ts";
import type { Shard } from "../shard.ts";
import { type ClusterOptions, MemoryCluster } from "./memory-cluster.ts";
import type { MemoryClient } from "./memory-client.ts";

const Server = await loadStoreServer();
const Directory = await loadSessionDirectory();
const Journal = await loadSharedJournal();

/** Options of a {@link DurableCluster}. */
export interface DurableClusterOptions extends Pick<ClusterOptions, "hooks" | "authorizer"> {
  readonly folder: string;
  /** Default: the store in the directory. */
  readonly store?: BreakableStore;
  readonly shards: number;
  readonly seed: number;
  readonly settings?: ConfigSettings;
  /** Duration of the node's lease. With a lease, the store has a session directory, as in a cluster. Default: none. */
  readonly leaseMilliseconds?: number;
  /** The clock for the waits of the initial journals. Default: the system clock. */
  readonly pace?: Clock;
  /** The clock for the store's maintenance and retries. Default: the system clock. */
  readonly storePace?: Clock;
  /** Time since the first broker on this directory started. */
  readonly secondsLater?: number;
}

/** Options for starting a replacement shard. */
export interface SuccessorOptions {
  /** The shard reads the store when this promise resolves. Default: immediately. */
  readonly mayRead?: Promise<void>;
  /** If false, the shard does not wait for other shards, as if its node were not yet connected to them. */
  readonly meets?: boolean;
}

/** A broker of several shards on one data folder, without sockets and threads. */
export class DurableCluster extends MemoryCluster {
  readonly journals: SharedJournal[];
  /** The channel from the store to each shard. */
  readonly answers: PacedChannel[];
  readonly server: StoreServer;
  readonly #shardCount: number;
  readonly #crashed = new Set<Shard>();
  /** Called after shutdown. */
  onStopped: () => void = () => {};

  private constructor(
    options: DurableClusterOptions,
    { clock, links, server }: { clock: ManualClock; links: readonly StoreLink[]; server: StoreServer },
  ) {
    const journals = links.map(({ journal }) => journal);
    super({ ...options, clock, journalAt: (shardIndex) => journals[shardIndex] as SharedJournal });
    this.journals = journals;
    this.answers = links.map(({ answers }) => answers);
    this.server = server;
    this.#shardCount = options.shards;
  }

  static async start(options: DurableClusterOptions): Promise<DurableCluster> {
    const writer = new StoreWriter(
      options.store ?? (await DiskStore.open(options.folder)),
      { storeBytesMax: 1e12 },
      { pace: options.storePace ?? systemClock, logger: silentLogger },
    );
    const clock = new ManualClock(1_700_000_000_000 + (options.secondsLater ?? 0) * 1000);
    const lease = options.leaseMilliseconds === undefined ? null : new Lease(clock);
    lease?.extend(options.leaseMilliseconds ?? 0);
    if (lease !== null) writer.directory = new Directory();
    const server = new Server(writer, options.shards, lease);
    const links = Array.from({ length: options.shards }, (_, shardIndex) =>
      linkTo(server, shardIndex, clock, options.pace),
    );
    const cluster = new DurableCluster(options, { clock, links, server });
    const restored = cluster.shards.map((shard, shardIndex) =>
      restoreShard(shard, cluster.journals[shardIndex] as SharedJournal, silentLogger),
    );
    await Promise.all(restored);
    await cluster.settled();
    return cluster;
  }

  /** Crashes a shard. Messages that it has already sent arrive; it keeps running, but is disconnected. */
  crash(shard: number): void {
    this.network.cut(shard);
    this.server.detach(shard % this.#shardCount);
    this.network.remove(shard);
    this.#crashed.add(this.shards[shard] as Shard);
  }

  hasCrashed(shard: number): boolean {
    return this.#crashed.has(this.shards[shard] as Shard);
  }

  /** Starts a replacement for a crashed shard. Returns its number, which determines its slot. */
  async replace({ mayRead = Promise.resolve(), meets = true }: SuccessorOptions = {}): Promise<number> {
    const number = this.shards.length;
    const { journal, answers } = linkTo(this.server, number % this.#shardCount, this.clock);
    this.journals.push(journal);
    this.answers.push(answers);
    this.add();
    let isOver = false;
    const shard = this.shards[number] as Shard;
    const met = meets ? shard.mesh?.met() : null;
    const restored = Promise.all([met, mayRead]).then(() => restoreShard(shard, journal, silentLogger));
    void restored.finally(() => (isOver = true));
    while (!isOver) await this.pass();
    await restored;
    return number;
  }

  /** Resolves when everything sent has been handled on all shards, committed and acknowledged. */
  override async settled(): Promise<void> {
    for (;;) {
      const before = this.#progress();
      await Promise.all(this.journals.map((journal) => journal.settled()));
      await super.settled();
      if (this.#progress() === before) return;
    }
  }

  /** Connects a client with a persistent session. */
  async persistent(
    shard: number,
    clientId: string,
    change: Parameters<MemoryClient["connect"]>[1] = {},
  ): Promise<MemoryClient> {
    const client = this.stream(shard);
    client.connect(clientId, { cleanStart: false, properties: { sessionExpiryInterval: 1000 }, ...change });
    await this.settled();
    return client;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    const running = this.shards.filter((shard) => !this.#crashed.has(shard));
    let left = running.length;
    const stopping = running.map((shard) => shard.stop(0).then(() => left--));
    while (left > 0) {
      await this.pass();
      this.clock.advance(1);
    }
    await Promise.all(stopping);
    await this.server.close();
    this.onStopped();
  }

  #progress(): number {
    let sum = this.server.statistics.commits;
    for (const { statistics } of this.journals) sum += statistics.commits;
    return sum;
  }

  protected override isQuiet(): boolean {
    // A single shard never reads its inbox.
    const isBusy = ({ isQuiet, pending, committed }: SharedJournal): boolean =>
      this.#shardCount === 1 ? pending > committed : !isQuiet;
    if (!super.isQuiet() || this.journals.some(isBusy)) return false;
    return this.shards.every(({ sessions }) =>
      [...sessions.queues()].every(({ durable }) => durable?.loading !== true),
    );
  }
}

/** How a shard reaches the store. */
interface StoreLink {
  readonly journal: SharedJournal;
  readonly answers: PacedChannel;
}

/** Connects the shard in a slot to the store. */
function linkTo(server: StoreServer, shardIndex: number, clock: ManualClock, pace: Clock = systemClock): StoreLink {
  const ways = [new PacedChannel(), new PacedChannel()] as const;
  for (const forwarding of ways) forwarding.onSent = () => void setImmediate(() => forwarding.step());
  const [storeEnd, shardEnd] = PacedPort.pair<FromStore, ToStore>(ways);
  server.attach(shardIndex, storeEnd);
  const journal = new Journal({ port: shardEnd, shardIndex, lease: server.lease, clock, pace });
  return { journal, answers: ways[0] };
}
