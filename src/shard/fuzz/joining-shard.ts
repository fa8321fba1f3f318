import type { Config } from "../../config/mod.ts";
import { loadMesh } from "../../mesh/mod.ts";
import { MemoryListener } from "../../transport/mod.ts";
import { restoreShard } from "../restore-shard.ts";
import { settingsOf } from "../settings.ts";
import { Shard, type ShardDependencies } from "../shard.ts";
import { memoryListenerContext } from "./memory-listener-context.ts";

const createMesh = await loadMesh();

/** A shard that joins running shards. Follows the steps of `startShard`, without sockets and files. */
export class JoiningShard {
  readonly shard: Shard;
  /** Resolves when the shard has restored its stored state. */
  readonly started: Promise<void>;
  isStarted = false;
  readonly #config: Config;

  constructor(config: Config, services: ShardDependencies) {
    this.#config = config;
    this.shard = new Shard(settingsOf(config, 1000), { ...services, createMesh });
    this.started = this.#start(services);
  }

  listen(): MemoryListener {
    const { shard } = this;
    const context = memoryListenerContext(this.#config, shard);
    return new MemoryListener(shard.turn, (channel) => shard.accept(channel, context));
  }

  async #start({ logger }: ShardDependencies): Promise<void> {
    await this.shard.mesh?.met();
    await restoreShard(this.shard, this.shard.journal, logger);
    this.isStarted = true;
  }
}

export { drainShard } from "../drain-shard.ts";
