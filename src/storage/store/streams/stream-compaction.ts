import { Semaphore } from "../../../foundation/base/mod.ts";
import { localName, tenantField } from "../../../foundation/protocol/mod.ts";
import { CompactionIndex } from "./compaction-index.ts";
import type { StreamLimits } from "./destination.ts";
import type { StoredStream } from "./stored-stream.ts";
import type { StreamStoreDependencies } from "./stream-host.ts";
import type { StreamEnd } from "./stream-tail.ts";
import { placeTest } from "./stream-retention.ts";

/** `basis` changes when the index must be rebuilt. While `rebuilding`, the index lacks some superseded records. */
type CompactionState =
  | { readonly kind: "unread" | "closed"; readonly index: CompactionIndex | null }
  | { readonly kind: "rebuilding" | "ready"; readonly index: CompactionIndex; readonly basis: string };

/** Keeps the index of a stream with a limit per topic up to date. */
export class StreamCompaction {
  readonly #stream: Pick<StoredStream, "blocks" | "retention" | "purges">;
  readonly #dependencies: StreamStoreDependencies;
  readonly #updating = new Semaphore(1);
  #state: CompactionState = { kind: "unread", index: null };

  constructor(stream: StoredStream, dependencies: StreamStoreDependencies) {
    this.#stream = stream;
    this.#dependencies = dependencies;
  }

  /** Null unless the stream is compacted and has been read. */
  get index(): CompactionIndex | null {
    return this.#state.index;
  }

  get isRebuilding(): boolean {
    return this.#state.kind === "rebuilding";
  }

  /** Applies the committed messages and the limits to the index. */
  update(): Promise<void> {
    return this.#updating.run(() => this.#updateIndex());
  }

  /** Call when the stream has been deleted. */
  close(): void {
    this.index?.[Symbol.dispose]();
    this.#state = { kind: "closed", index: this.index };
  }

  /** Adds the new records to an index, and removes the records that are beyond the limits. */
  async fill(index: CompactionIndex, end: StreamEnd, limits: StreamLimits): Promise<void> {
    const { blocks, retention } = this.#stream;
    for await (const records of blocks.scan(index.to, end.next)) for (const record of records) index.push(record);
    index.to = Math.max(index.to, end.next);
    const isRetained = placeTest(
      retention.retainedFrom(end, this.#dependencies.time.now(), {
        ...limits,
        messagesMax: null,
        bytesMax: null,
      }),
    );
    if (!index.exceeds(limits) && isRetained(retention.first)) return;
    for await (const records of blocks.scan(index.from, index.to)) {
      for (const record of records) {
        if (!index.exceeds(limits) && isRetained(record)) return;
        index.shift(record);
      }
    }
  }

  async #updateIndex(): Promise<void> {
    if (this.#state.kind === "closed") return;
    const { blocks, retention, purges } = this.#stream;
    const { compactionMemory, logger } = this.#dependencies;
    const end = blocks.tail.committed;
    const basis = `${end.erasure?.rules} ${retention.limits.messagesPerTopicMax} ${blocks.damagedBlocks}`;
    if (!("basis" in this.#state) || this.#state.basis !== basis) {
      const from = Math.max(retention.first.offset, this.index?.from ?? 0, end.removedTo?.offset ?? 0);
      // A raised limit applies before its commit, so its rule must apply then too.
      const rules = [...purges.committedRules, ...purges.rules.filter(({ kind }) => kind === "limit")];
      this.index?.[Symbol.dispose]();
      this.#state = {
        kind: "rebuilding",
        basis,
        index: new CompactionIndex(from, retention.limits, rules, compactionMemory),
      };
    }
    const { index } = this.#state;
    const wasFull = index.isFull;
    await this.fill(index, end, retention.limits);
    if (this.isRebuilding) this.#state = { kind: "ready", index, basis };
    if (wasFull || !index.isFull) return;
    const message = "stream has too many topics for max_messages_per_topic; further topics keep all their messages";
    logger.warn(message, { stream: localName(blocks.name), ...tenantField(blocks.name) });
  }
}
