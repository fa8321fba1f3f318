import type { ForwardedEntry } from "../writer/read-forwarded.ts";
import type { SessionMark, StoredQueue } from "../stored-message.ts";
import { packValues } from "../packed-values.ts";
import type { FromStore, StorePort, ToStore, ForwardedPage } from "./store-message.ts";

/** A shard that is being restored. */
export interface Recipient {
  readonly shardIndex: number;
  readonly port: StorePort<FromStore, ToStore>;
  /** Called when the shard has processed the last part. */
  took: () => void;
  /** True once the shard has exited. */
  isGone: boolean;
}

/**
 * Streams a shard's stored state to it in parts. The next part is read while the shard processes the previous part, and
 * is sent after the shard's acknowledgement.
 */
export class PartWriter {
  readonly values: Buffer[] = [];
  readonly queues: StoredQueue[] = [];
  readonly marks: SessionMark[] = [];
  readonly forwardedMessages: ForwardedEntry[] = [];
  readonly #client: Recipient;
  /** Resolves when the shard has processed the last part. */
  #taken = Promise.resolve();

  constructor(client: Recipient) {
    this.#client = client;
  }

  get shardIndex(): number {
    return this.#client.shardIndex;
  }

  /** Resolves when the buffered entries have been sent to the shard. */
  async flush(): Promise<void> {
    await this.#taken;
    if (this.values.length + this.queues.length + this.marks.length + this.forwardedMessages.length === 0) return;
    const values = packValues(this.values.splice(0));
    const forwardedMessages = this.forwardedMessages.length === 0 ? null : pageOf(this.forwardedMessages.splice(0));
    const [queues, marks] = [this.queues.splice(0), this.marks.splice(0)];
    // Do not wait for a shard that has exited. Others wait for the scan to finish, which also releases its snapshot.
    if (this.#client.isGone) return;
    const moved = forwardedMessages === null ? [values.buffer] : [values.buffer, forwardedMessages.values.buffer];
    this.#taken = new Promise((resolve) => {
      this.#client.took = resolve;
      this.#client.port.send({ kind: "part", values, queues, marks, forwardedMessages }, moved);
    });
  }
}

/** Packs forwarded messages into a page for a shard. */
export function pageOf(entries: readonly ForwardedEntry[]): ForwardedPage {
  return {
    values: packValues(entries.map(({ value }) => value)),
    shardIndexes: entries.map(({ shardIndex }) => shardIndex),
    numbers: entries.map(({ number }) => number),
  };
}
