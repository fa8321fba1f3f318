// Counts the records that retention has deleted before a flow read them. Compaction and transactions leave gaps between
// offsets too, so only the part of a gap below the start of its partition counts.
import type { Consumer, GroupAssignment, Message } from "@platformatic/kafka";

type Position = Pick<Message, "topic" | "partition" | "offset">;

/** The timestamp with which ListOffsets returns the start of a partition. */
const earliest = -2n;

/** The gaps in the records of one consumer. */
export class KafkaGaps {
  readonly #consumer: Consumer;
  /** By topic and partition: the next offset. Negative for a partition that the group has never read. */
  readonly #next: Map<string, bigint[]>;
  /** The records that follow a gap, each with the first offset of that gap. */
  readonly #gaps: (Position & { readonly from: bigint })[] = [];

  private constructor(consumer: Consumer, committed: Map<string, bigint[]>) {
    this.#consumer = consumer;
    this.#next = committed;
  }

  static async open(consumer: Consumer, topics: GroupAssignment[]): Promise<KafkaGaps> {
    return new KafkaGaps(consumer, await consumer.listCommittedOffsets({ topics }));
  }

  /**
   * Commits the start of each assigned partition that the group has not reached. Otherwise a later consumer could not
   * tell which records were deleted before the flow existed. Returns the number of records that were deleted unread.
   */
  async commitStarts(): Promise<number> {
    const assignments = this.#consumer.assignments ?? [];
    if (assignments.length === 0) return 0;
    const starts = await this.#startsOf(assignments);
    const skipped = assignments.flatMap(({ topic, partitions }) => {
      const next = this.#next.get(topic) ?? [];
      // A partition that follows all committed partitions was added while the flow existed, and began at offset 0.
      const lastRead = next.findLastIndex((offset) => offset >= 0n);
      return partitions.flatMap((partition) => {
        const [offset, committed] = [starts.get(topic)?.[partition] ?? 0n, next[partition] ?? -1n];
        const from = committed >= 0n ? committed : lastRead >= 0 && partition > lastRead ? 0n : offset;
        return committed < offset ? { topic, partition, offset, from } : [];
      });
    });
    if (skipped.length === 0) return 0;
    for (const position of skipped) this.#setNext(position);
    const offsets = skipped.map(({ topic, partition, offset }) => ({ topic, partition, offset, leaderEpoch: -1 }));
    await this.#consumer.commit({ offsets });
    return skipped.reduce((sum, { offset, from }) => sum + Number(offset - from), 0);
  }

  note({ topic, partition, offset }: Position): void {
    const from = this.#next.get(topic)?.[partition] ?? -1n;
    if (from >= 0n && offset > from) this.#gaps.push({ topic, partition, offset, from });
    this.#setNext({ topic, partition, offset: offset + 1n });
  }

  /** Returns the number of deleted records in the gaps since the last call. */
  async takeDeleted(): Promise<number> {
    const gaps = this.#gaps.splice(0);
    if (gaps.length === 0) return 0;
    const starts = await this.#startsOf(gaps);
    return gaps.reduce((sum, { topic, partition, offset, from }) => {
      const start = starts.get(topic)?.[partition] ?? 0n;
      return sum + Math.max(0, Number((start < offset ? start : offset) - from));
    }, 0);
  }

  #setNext({ topic, partition, offset }: Position): void {
    const next = this.#next.get(topic) ?? [];
    next[partition] = offset;
    this.#next.set(topic, next);
  }

  #startsOf(partitions: readonly Pick<Position, "topic">[]): Promise<Map<string, bigint[]>> {
    const topics = [...new Set(partitions.map(({ topic }) => topic))];
    return this.#consumer.listOffsets({ topics, timestamp: earliest });
  }
}
