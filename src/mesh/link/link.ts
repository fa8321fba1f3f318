import type { TopicFilter } from "../../protocol/mod.ts";
import type { CrossShardGroup } from "../../router/mod.ts";
import type { Publication } from "../../store/mod.ts";
import { BatchWriter } from "./batch-writer.ts";
import { Coalescing } from "./coalescing.ts";
import { Record } from "./record.ts";
import type { SpareBatches } from "./spare-batches.ts";

/** Size of the batch header, which holds the sender's clock. */
const headBytes = 8;

/** Options of a {@link Link}. */
export interface LinkOptions {
  /** True if the other shard is on another machine. */
  readonly isRemote: boolean;
  readonly spare: SpareBatches;
  readonly onBegun: () => void;
}

/** Collects the records for one other shard until the batch is sent. */
export class Link {
  readonly shard: number;
  readonly writer: BatchWriter;
  /** Local time in milliseconds at which the shard reported that it is ready; infinity until then. */
  readyAt: number = Infinity;
  /** Called when a new batch is begun, which then has to be sent. */
  readonly #onBegun: () => void;
  /** Null for a shard on this machine, whose batches are never delayed. */
  readonly #coalescing: Coalescing | null;
  #begun = false;
  /** True if the batch contains a record that must not be delayed. */
  #isUrgent = false;

  constructor(shard: number, { isRemote, spare, onBegun }: LinkOptions) {
    this.shard = shard;
    this.writer = new BatchWriter(spare);
    this.#onBegun = onBegun;
    this.#coalescing = isRemote ? new Coalescing() : null;
  }

  /** True if there is a batch to send. */
  get begun(): boolean {
    return this.#begun;
  }

  /** Begins a record; null only makes sure that a batch, perhaps empty, is sent. */
  begin(record: Record | null): BatchWriter {
    const { writer } = this;
    if (!this.#begun) {
      this.#begun = true;
      writer.reserve(headBytes);
      writer.at = headBytes;
      this.#onBegun();
    }
    this.#isUrgent = true;
    if (record !== null) writer.byte(record);
    return writer;
  }

  /** Begins a message for the other shard's subscribers. QoS 0 messages may be delayed for coalescing. */
  message({ qos }: Publication, now: number): BatchWriter {
    const isUrgent = this.#isUrgent || qos > 0;
    const writer = this.begin(Record.forward);
    this.#isUrgent = isUrgent;
    this.#coalescing?.wrote(now);
    return writer;
  }

  /** True if the batch should be delayed, by at most one millisecond; see {@link Coalescing}. */
  waits(now: number): boolean {
    return !this.#isUrgent && this.#coalescing?.waits(now) === true;
  }

  filter(
    record: typeof Record.announce | typeof Record.persistent | typeof Record.withdraw,
    filter: TopicFilter,
  ): void {
    this.begin(record).text(filter);
  }

  /** Announces this shard's members of a shared group. */
  group(group: CrossShardGroup): void {
    const { members } = group;
    const writer = this.begin(Record.group);
    writer.text(group.filter);
    writer.text(group.shareName);
    writer.word(members.group);
    writer.word(members.online);
    writer.word(members.offline);
    writer.number(members.since);
  }

  /** Returns the batch to send, with the current time on the mesh clock. @param now milliseconds of this shard */
  take(timestamp: number, now: number): Uint8Array<ArrayBuffer> {
    this.#begun = false;
    this.#isUrgent = false;
    this.#coalescing?.sent(now);
    this.writer.bytes.writeDoubleLE(timestamp, 0);
    return this.writer.take();
  }
}
