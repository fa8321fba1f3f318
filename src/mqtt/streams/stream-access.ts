import { assert, errorDetail, type Logger, type Loop } from "../../foundation/base/mod.ts";
import {
  type EventLog,
  type Journal,
  type Publication,
  readMessage,
  type ReadStreams,
  isSharedJournal,
  type StreamCommand,
  timestampAt,
} from "../../storage/store/mod.ts";
import { RecentTopics } from "./recent-topics.ts";

/** A shard's access to the streams and queues in the store. */
export class StreamAccess {
  readonly log: EventLog;
  readonly loop: Loop;
  readonly read: ReadStreams;
  /** True once the shard is stopping. */
  isStopped = false;
  readonly #journal: Journal;
  readonly #logger: Logger;
  readonly #reading: Parameters<typeof readMessage>[3];
  /** The ticket of the last command that is written promptly. */
  #ticket = 0;
  #waiting: { readonly ticket: number; readonly resolve: () => void }[] = [];

  /** @param journal must have a store */
  constructor(journal: Journal, loop: Loop, logger: Logger) {
    const { log } = journal;
    assert(log !== null, "streams and queues require a store");
    this.log = log;
    this.loop = loop;
    this.read = journal.readStreams;
    this.#journal = journal;
    this.#logger = logger;
    this.#reading = { monotonicOf: (stored) => log.time.monotonicOf(stored), topics: new RecentTopics() };
  }

  /** This shard's slot. */
  get slot(): number {
    return this.log.shardIndex ?? 0;
  }

  /** True on a cluster node. */
  get isReplicated(): boolean {
    return isSharedJournal(this.#journal) && this.#journal.isReplicated;
  }

  /** True while this node cannot reach a quorum, so that a read with the consistency `all` would wait. */
  get isCutOff(): boolean {
    return this.#journal.state === "cut_off";
  }

  /** Store time in whole milliseconds. */
  now(): number {
    return Math.floor(this.log.time.now());
  }

  /** Converts a store time that the store has returned to a timestamp, which never changes. See `timestampAt`. */
  timestampOf(stored: number, stream = 0): number {
    return timestampAt(this.log.time.steps, stored, stream);
  }

  /** Returns the timestamp of a queue message from {@link decode}. */
  arrivalOf({ receivedAt }: Publication): number {
    return this.timestampOf(Math.round(this.log.time.storedOf(receivedAt)));
  }

  /** Decodes a stored message. The result references `bytes`. @throws AkasaError `store_damaged` */
  decode(bytes: Uint8Array, start = 0, end: number = bytes.length): Publication {
    const source = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    return readMessage(source, start, end, this.#reading);
  }

  /** Records a command, which is written at the end of the turn, or with `lazy` within about 100 ms. */
  record(command: StreamCommand, urgency: "prompt" | "lazy" = "prompt"): void {
    this.log.streamCommand(command, urgency);
    if (urgency === "prompt") this.#ticket = this.log.promised;
    this.loop.wake();
  }

  /** Records commands. Resolves with true when they are durable, or with false if the store is failing. */
  commit(...commands: StreamCommand[]): Promise<boolean> {
    for (const command of commands) this.record(command);
    return this.#journal.attempted();
  }

  /** Resolves when the store has applied all prompt commands. They may not be fsynced yet. */
  written(): Promise<void> {
    if (this.#ticket <= this.#journal.committed) return Promise.resolve();
    return new Promise((resolve) => void this.#waiting.push({ ticket: this.#ticket, resolve }));
  }

  /** The shard must call this after each commit. */
  onCommitted(): void {
    if (this.#waiting.length === 0) return;
    const { committed } = this.#journal;
    for (const { ticket, resolve } of this.#waiting) if (ticket <= committed) resolve();
    this.#waiting = this.#waiting.filter(({ ticket }) => ticket > committed);
  }

  /** Logs a failed read and calls `retry` a second later, unless the shard is stopping. */
  retryLater(error: unknown, retry: () => void): void {
    if (this.isStopped) return;
    const fields = { error: errorDetail(error) };
    this.#logger.error("stream or queue could not be read from the store; retrying", fields);
    this.loop.after(1000, () => {
      if (!this.isStopped) retry();
    });
  }
}
