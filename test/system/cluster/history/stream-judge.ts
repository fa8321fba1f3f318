// The checks of streams and queues, which the crash tests and the cluster histories share.

/** A message of a stream or queue. Its payload is a number. */
export interface StoredNumber {
  readonly offset: number;
  readonly topic: string;
  readonly number: number;
}

/** One connection of a worker. */
export interface WorkerConnection {
  readonly name: string;
  isOpen: boolean;
}

/** Checks that all readers see one order with the same offsets, without a gap or a duplicate. */
export class StreamJudge {
  readonly faults: string[] = [];
  /** By offset. */
  readonly messages: StoredNumber[] = [];

  /**
   * @param expected the lowest and the highest offset that the reader may get next. They differ only for the first
   * message of a resumed session, which may repeat messages.
   */
  take(reader: string, message: StoredNumber, expected: { readonly min: number; readonly max: number }): void {
    const { offset, topic, number } = message;
    if (!(offset >= expected.min && offset <= expected.max)) {
      this.faults.push(`${reader} got offset ${offset} instead of ${expected.max}`);
    }
    const known = (this.messages[offset] ??= message);
    if (known.topic === topic && known.number === number) return;
    this.faults.push(`${reader} got ${topic} ${number} at offset ${offset}, which was ${known.topic} ${known.number}`);
  }
}

/** Checks that each job is completed, and has one worker at a time. */
export class QueueJudge {
  /** The connections that have received each offset. */
  readonly #receivers = new Map<number, WorkerConnection[]>();
  readonly #redelivered = new Set<number>();
  /** The topic and number of each job that a worker has acknowledged. */
  readonly #completed = new Set<string>();

  delivered({ offset }: StoredNumber, connection: WorkerConnection): void {
    const receivers = [...(this.#receivers.get(offset) ?? []), connection];
    this.#receivers.set(offset, receivers);
    if (receivers.length > 1) this.#redelivered.add(offset);
  }

  completed({ topic, number }: StoredNumber): void {
    this.#completed.add(`${topic} ${number}`);
  }

  isCompleted(topic: string, number: number): boolean {
    return this.#completed.has(`${topic} ${number}`);
  }

  /**
   * Describes the jobs that were delivered twice to connections that are still open. No job times out in these tests,
   * so a failure explains a redelivery only if it also ends the other connection, which a worker may notice later.
   */
  conflicts(): string[] {
    return [...this.#redelivered].flatMap((offset) => {
      const names = (this.#receivers.get(offset) ?? []).flatMap(({ name, isOpen }) => (isOpen ? [name] : []));
      return names.length > 1 ? [`job ${offset} was delivered to ${names.join(" and ")}`] : [];
    });
  }
}
