import { assert, type Clock, type Logger, type Timer } from "../../../foundation/base/mod.ts";
import type { TurnEvents } from "../../../storage/store/mod.ts";
import type { NodeLog } from "./node-log.ts";
import { Protocol } from "../lifecycle/protocol.ts";
import type { NodeRecord, SentFrames } from "./record-bytes.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

/** The part of a record that counts the frames which its node sent before the record. */
export type RecordHead = Pick<NodeRecord, "run" | "sent">;

/** Frame counters of the peer links, used to order log records after the frames that preceded them. */
export interface FrameCounts {
  /** Flushes pending batches of the local shards, and returns the number of frames sent to each peer. */
  sent(): readonly SentFrames[];
  /** Resolves when all frames that `node` sent before this record have arrived. Returns null if they already have. */
  arrived(node: number, record: RecordHead): Promise<void> | null;
  /** When a long wait in {@link arrived} last made progress. */
  readonly progressAt?: number;
}

/** Options of {@link OwnRecords}. */
export interface OwnRecordsOptions {
  readonly log: Pick<NodeLog, "append" | "close" | "isFull"> & Partial<Pick<NodeLog, "busyUntil">>;
  /** ID of this incarnation. */
  readonly run: string;
  readonly frames: FrameCounts;
  /** Default: the oldest supported versions. */
  readonly protocol?: Protocol;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when this incarnation has been evicted and can no longer commit. */
  readonly onFenced: () => void;
}

/** Callbacks of {@link OwnRecords}. */
export interface OwnRecordsListener {
  /** An append has finished; see {@link OwnRecords.isLogged}. */
  readonly answered: () => void;
  /** {@link OwnRecords.isQuorumLost} has changed. */
  readonly state: () => void;
}

/** Appends this node's records to the log, one at a time. The owner decides when a record counts as committed. */
export class OwnRecords {
  /** True while there is no quorum. */
  isQuorumLost = false;
  readonly protocol: Protocol;
  readonly #options: OwnRecordsOptions;
  readonly #listener: OwnRecordsListener;
  /** Number of records that this incarnation has appended. */
  #number = 0;
  /** Number of the record in flight; 0 if none. */
  #pending = 0;
  /** Number of the latest record that the log has accepted. */
  #logged = 0;
  #commitTimer: Timer | null = null;
  /** Resolves when the outcome of the latest append is known. */
  #appending: Promise<void> = Promise.resolve();
  #closed = false;

  constructor(options: OwnRecordsOptions, listener: OwnRecordsListener) {
    this.#options = options;
    this.#listener = listener;
    this.protocol = options.protocol ?? new Protocol();
  }

  /** True if the log has accepted the record in flight. */
  get isLogged(): boolean {
    return this.#pending > 0 && this.#pending === this.#logged && !this.#closed;
  }

  /** True if this is the record in flight. */
  isPending({ run, number }: NodeRecord): boolean {
    return run === this.#options.run && number === this.#pending;
  }

  /** Appends the next record. No other record may be in flight. */
  append(segments: readonly TurnEvents[]): void {
    assert(this.#pending === 0, "a node has one record in flight");
    const { log, run, frames, clock, onFenced } = this.#options;
    const number = ++this.#number;
    this.#pending = number;
    let reason = "no response";
    const checkProgress = (): void => {
      // A record that is in the log is applied after the earlier records, which may be waiting for their frames.
      const framesAt = this.isLogged ? frames.progressAt : undefined;
      const left = Math.max(log.busyUntil ?? -Infinity, framesAt ?? -Infinity) + timeouts.progress - clock.now();
      if (left >= 1) this.#commitTimer = clock.after(left, checkProgress);
      else this.#setQuorumLost(true, reason);
    };
    this.#commitTimer = clock.after(timeouts.progress, checkProgress);
    const record = this.protocol.writeRecord({ run, number, sent: frames.sent(), segments });
    const onFailed = (why: string): void => {
      reason = why;
    };
    this.#appending = log.append(record, onFailed).then((outcome) => {
      // A closed incarnation must not affect its successor.
      if (outcome === "fenced" && !this.#closed) onFenced();
      if (outcome === "safe") this.#logged = number;
      this.#listener.answered();
    });
  }

  /** Resolves when every record passed to {@link append} so far is in the log or can never get there. */
  appended(): Promise<void> {
    return this.#appending;
  }

  /** Marks the record in flight as committed. */
  committed(): void {
    assert(this.#pending > 0, "a record is committed once");
    this.#pending = 0;
    this.#commitTimer?.cancel();
    this.#commitTimer = null;
    this.#setQuorumLost(false, "");
  }

  /** Also closes the log. */
  close(): void {
    this.#closed = true;
    this.#commitTimer?.cancel();
    this.#options.log.close();
  }

  #setQuorumLost(isQuorumLost: boolean, reason: string): void {
    if (this.isQuorumLost === isQuorumLost) return;
    this.isQuorumLost = isQuorumLost;
    const { logger, log } = this.#options;
    const cause = log.isFull ? "no space in etcd" : "quorum lost";
    if (isQuorumLost) logger.error(`${cause}; rejecting durable writes`, { reason });
    else logger.info("quorum restored");
    this.#listener.state();
  }
}
