import { errorDetail, type Random } from "../../../foundation/base/mod.ts";
import { type Config, destinationsOf } from "../../../foundation/config/mod.ts";
import { isSharedJournal } from "../../../storage/store/mod.ts";
import type { Streams } from "../../../mqtt/streams/mod.ts";
import type { ShardNode } from "../flows/cluster-flows.ts";
import type { Shard } from "../shard.ts";

/** Loads a shard's streams and queues when the first one appears, so that other brokers do not pay for them. */
export class StreamsLoader {
  readonly #shard: Shard;
  readonly #random: Random;
  readonly #node: ShardNode | null;
  #streams: Promise<Streams> | null = null;
  #isStopped = false;

  /** @param node null for a standalone broker */
  constructor(shard: Shard, random: Random, node: ShardNode | null) {
    this.#shard = shard;
    this.#random = random;
    this.#node = node;
  }

  /** Returns null without a store. */
  readonly load = async (): Promise<Streams | null> => {
    if (this.#shard.journal.log === null || this.#isStopped) return null;
    this.#streams ??= this.#open();
    return this.#streams;
  };

  /** Loads the stored destinations. Call before the restore, which may publish wills. */
  async open(): Promise<void> {
    const { journal } = this.#shard;
    if (journal.log === null) return;
    // A replica that lags would hide a new queue, in which this slot's previous shard may hold messages.
    const { version, destinations } = await journal.readStreams({ kind: "watch", after: -1, consistency: "all" });
    if (destinations?.length !== 0) return void (await this.load());
    // Another shard or node may create the first destination at any time.
    journal
      .readStreams({ kind: "watch", after: version })
      .then(this.load)
      .catch((error: unknown) => {
        const fields = { error: errorDetail(error) };
        if (!this.#isStopped) this.#shard.hooks.logger.error("streams and queues could not be loaded", fields);
      });
  }

  /** Call after the restore, and before clients connect. */
  async start(config: Config): Promise<void> {
    const { journal } = this.#shard;
    const slots = isSharedJournal(journal) ? journal.shardCount : 1;
    const streams = await this.#streams;
    streams?.restart(this.#node === null ? slots : null);
    // During a rolling change, a failover must not bring back the settings of a node that has not been updated yet.
    if (this.#node?.isHome === false) streams?.adopt(destinationsOf(config));
    else await this.declare(config, "start");
  }

  /** See {@link Streams.keepDeclarationsOf}. */
  async keepDeclarationsOf(members: readonly string[]): Promise<void> {
    (await this.#streams)?.keepDeclarationsOf(members);
  }

  /** Applies the configuration's streams and queues. */
  async declare(config: Config, cause: "start" | "reload" = "reload"): Promise<void> {
    const definitions = destinationsOf(config);
    if (definitions.length > 0 && this.#shard.journal.log === null) {
      this.#shard.hooks.logger.error("streams and queues need a store; restart with the durability local or interval");
    } else if (definitions.length > 0 || this.#streams !== null) {
      await (await this.load())?.declare(definitions, cause);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#streams?.then(
      (streams) => streams.stop(),
      () => {
        // The caller of `load` has received the error.
      },
    );
  }

  async #open(): Promise<Streams> {
    const shard = this.#shard;
    const atTurnEnd = (step: () => boolean): void => shard.atTurnEnd(step);
    const loaded = await import("../../../mqtt/streams/mod.ts");
    const node = this.#node?.name ?? "";
    return loaded.Streams.open({ context: shard.context, random: this.#random, atTurnEnd, node });
  }
}
