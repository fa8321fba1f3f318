import type { Authorizer } from "../../auth/mod.ts";
import { ManualClock, SeededRandom, silentLogger } from "../../base/mod.ts";
import { type Carrier, loadMesh, LoopbackNetwork } from "../../mesh/mod.ts";
import { type Config, type ConfigSettings, createConfig } from "../../config/mod.ts";
import { HookRunner, type Hooks } from "../../hooks/mod.ts";
import type { Journal } from "../../store/mod.ts";
import { MemoryListener } from "../../transport/mod.ts";
import type { BrokerActions } from "../broker-actions.ts";
import { type BrokerSettings, settingsOf } from "../settings.ts";
import { Shard } from "../shard.ts";
import { MemoryClient } from "./memory-client.ts";
import { memoryListenerContext } from "./memory-listener-context.ts";

const createMesh = await loadMesh();

/** Number of idle loop passes after which everything counts as handled. */
const quietPasses = 12;

/** Options of a {@link MemoryCluster}. */
export interface ClusterOptions {
  readonly shards: number;
  readonly seed: number;
  readonly settings?: ConfigSettings;
  readonly clock?: ManualClock;
  /** Shared by all shards. */
  readonly hooks?: Hooks;
  readonly authorizer?: Authorizer;
  /** Returns the journal for a slot, or null for the level `memory`. */
  readonly journalAt?: (shardIndex: number) => Journal | null;
}

/** A multi-shard broker without sockets and threads. The seed determines the delivery order between shards. */
export class MemoryCluster implements AsyncDisposable {
  readonly clock: ManualClock;
  readonly network: LoopbackNetwork;
  readonly shards: Shard[] = [];
  /** The broker API of each shard. */
  readonly actions: BrokerActions[] = [];
  readonly #config: Config;
  readonly #settings: BrokerSettings;
  readonly #listeners: MemoryListener[] = [];
  readonly #random: SeededRandom;
  readonly #seed: number;
  readonly #extensions: Pick<ClusterOptions, "hooks" | "authorizer">;
  readonly #journalAt: (shardIndex: number) => Journal | null;

  constructor(options: ClusterOptions) {
    this.#seed = options.seed;
    this.#extensions = options;
    this.clock = options.clock ?? new ManualClock();
    this.#journalAt = options.journalAt ?? (() => null);
    this.#random = new SeededRandom(options.seed);
    this.network = new LoopbackNetwork(options.shards, this.#random);
    this.#config = createConfig({ ...options.settings, shards: options.shards });
    this.#settings = settingsOf(this.#config, 100_000);
    for (let number = 0; number < options.shards; number++) {
      // A single shard has no carrier, as in a real single-shard broker.
      this.#open(options.shards === 1 ? null : this.network.carrier(number));
    }
  }

  #open(carrier: Carrier | null): void {
    const random = new SeededRandom(this.#seed + this.shards.length);
    const journal = this.#journalAt(this.shards.length);
    const { hooks: module, authorizer } = this.#extensions;
    const common = { clock: this.clock, logger: silentLogger };
    const hooks = new HookRunner(common);
    if (module !== undefined) hooks.use([{ name: "test", hooks: module }]);
    const optional = { ...(journal === null ? {} : { journal }), ...(authorizer === undefined ? {} : { authorizer }) };
    const services = { ...common, random, hooks, ...optional };
    const shard = new Shard(this.#settings, carrier === null ? services : { ...services, carrier, createMesh });
    this.actions.push(shard.actions);
    const context = memoryListenerContext(this.#config, shard);
    this.shards.push(shard);
    this.#listeners.push(new MemoryListener(shard.turn, (channel) => shard.accept(channel, context)));
  }

  /** Adds a shard. */
  add(): void {
    this.#open(this.network.add());
  }

  /** Opens a new stream to a shard. */
  stream(shard: number): MemoryClient {
    const peer = this.#listeners[shard % this.#listeners.length]?.connect() ?? null;
    if (peer === null) throw new Error("the broker refuses the connection");
    return new MemoryClient(peer);
  }

  /** Runs one loop pass. The seed determines which batches between shards are delivered. */
  async pass(): Promise<void> {
    await new Promise((resolve) => setImmediate(resolve));
    for (let arriving = this.#random.below(3); arriving > 0; arriving--) this.network.step();
  }

  /** Resolves when everything sent has been handled on all shards and all responses have arrived. */
  async settled(): Promise<void> {
    for (let quiet = 0; quiet < quietPasses; quiet++) {
      if (!this.isQuiet()) quiet = 0;
      await this.pass();
    }
  }

  /** True if nothing is in flight between the shards. */
  protected isQuiet(): boolean {
    return this.network.waiting === 0;
  }

  async advance(seconds: number): Promise<void> {
    this.clock.advance(seconds * 1000);
    await this.settled();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    let left = this.shards.length;
    const stopping = this.shards.map((shard) => shard.stop(1000).then(() => left--));
    while (left > 0) {
      await this.settled();
      this.clock.advance(10_000);
    }
    await Promise.all(stopping);
  }
}
