import { type Clock, coalesced, type Logger, type Timer, WorldError } from "../base/mod.ts";
import {
  type EntryVisitor,
  type JournalStatistics,
  type LastNumbers,
  noEntries,
  noListener,
  type PageRead,
  type PackedValues,
  positionEvent,
  type QueueRequest,
  type SharedWriter,
  type StoreListener,
  type StoreWriter,
  type Stretch,
} from "../store/mod.ts";
import type { LogRecord, NodeLog } from "./node-log.ts";
import { type NodeRecord, readRecord, type SentFrames, writeRecord } from "./record-bytes.ts";

/** The connections between nodes, as the log sees them. */
export interface FrameCounts {
  /** What this node has sent to others, up to what its shards have given away by now. */
  sent(): readonly SentFrames[];
  /** Resolves when everything has come that a node had sent before this record; null: it is here. */
  arrived(node: number, record: NodeRecord): Promise<void> | null;
}

/** What a {@link ReplicatedWriter} works with. */
export interface ReplicatedWriterOptions {
  readonly log: Pick<NodeLog, "append" | "follow" | "end" | "close">;
  /** Identifies the log. */
  readonly logId: bigint;
  /** This node's own copy of what the log leads to. */
  readonly replica: StoreWriter;
  /** Identifies this run of the node. */
  readonly run: string;
  readonly frames: FrameCounts;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Somebody has declared this run gone: nothing that it writes from now on becomes safe. */
  readonly onFenced: () => void;
}

/** Bytes of records above which the log waits until they are applied. */
const waitingBytesMax = 4 * 1024 * 1024;

/** Milliseconds without a commit after which durable work is refused: more than etcd needs for a new leader. */
const patienceMilliseconds = 3000;

/** Milliseconds between two batches that are flushed, so that the log may forget what is before them. */
const flushMilliseconds = 5000;

/** A record that has come and is to be applied. */
interface Arrived {
  readonly position: number;
  /** Null: a run of a node has begun or is over. */
  readonly record: NodeRecord | null;
  readonly bytes: number;
}

/** Who waits until this node has applied the log up to a position. */
interface Waiting {
  readonly position: number;
  readonly resolve: () => void;
}

/**
 * The store of a broker on several machines: what this node's shards record is appended to a log that a majority of
 * machines has, and each node applies the records of all to its own database, in the same order. A commit counts as
 * written when the log has it and this node has applied it, so whatever a shard knows of is also in its database. Only
 * while that cannot be written the log is enough, and who reads from the database waits.
 */
export class ReplicatedWriter implements SharedWriter {
  listener: StoreListener = noListener;
  /** The largest numbers that this node's shards and others were given. Set by who knows. */
  given: () => Pick<LastNumbers, "lastSession" | "lastBody"> = () => this.#last;
  readonly #options: ReplicatedWriterOptions;
  /** The same as far as the database has it. */
  #last: Pick<LastNumbers, "lastSession" | "lastBody"> = { lastSession: 0, lastBody: 0 };
  /** Resolves when this node has applied what the log had when it was called. */
  readonly #current: () => Promise<void>;
  /** Records that this run has appended. */
  #number = 0;
  /** The one that is under way; 0: none. */
  #pending = 0;
  /** The last one that the log has. */
  #logged = 0;
  #patience: Timer | null = null;
  /** Ends when it is known whether the log has the record that was given to it last. */
  #appending: Promise<void> = Promise.resolve();
  /** True while no majority takes what is recorded. */
  #isAlone = false;
  #arrived: Arrived[] = [];
  #applying: readonly Arrived[] = [];
  #position = 0;
  /** Up to here the disk has everything; 0: it is not known what was flushed before this run. */
  #flushed = 0;
  #flushedAt = -Infinity;
  /** True while a batch is applied that is flushed. */
  #flushes = false;
  #waiting: Waiting[] = [];
  /** Resumes the log where this node has more to apply than is good for its memory. */
  #goOn: (() => void) | null = null;
  #closed = false;

  private constructor(options: ReplicatedWriterOptions) {
    this.#options = options;
    this.#current = coalesced(() => this.#reachEnd());
    options.replica.listener = {
      stretch: (stretch) => this.listener.stretch(stretch),
      written: () => this.#applied(),
      forwardedPage: (forwardedMessages) => this.listener.forwardedPage(forwardedMessages),
      failing: () => this.listener.failing(),
      state: () => {
        this.#commitWithoutDisk();
        this.listener.state();
      },
    };
  }

  /**
   * Reads what the node has. {@link follow} is to be called next.
   * @throws WorldError `store_damaged`, `config_invalid`: the data is not of this cluster
   */
  static async open(options: ReplicatedWriterOptions, path: string): Promise<ReplicatedWriter> {
    const writer = new ReplicatedWriter(options);
    try {
      await writer.#read(path);
    } catch (error) {
      await options.replica.close();
      throw error;
    }
    return writer;
  }

  async #read(path: string): Promise<void> {
    const options = this.#options;
    let others = 0;
    const count = (): void => void others++;
    const visitor = { ...noEntries, retained: count, delayed: count };
    const { position, entries, lastSession, lastBody } = await options.replica.restore(visitor);
    if (position === null ? entries + lastSession + others > 0 : position.log !== options.logId) {
      const whose = position === null ? "a broker without a cluster" : "another cluster";
      const advice = "name another data_dir";
      const lost = position === null ? "" : "; if that cluster is lost for good, see akasa cluster recover";
      throw new WorldError("config_invalid", `data_dir: ${path} has the data of ${whose}: ${advice}${lost}`);
    }
    this.#last = { lastSession, lastBody };
    this.#position = position?.position ?? 0;
  }

  get time(): StoreWriter["time"] {
    return this.#options.replica.time;
  }

  resumeTime(): Promise<void> {
    return this.#options.replica.resumeTime();
  }

  get statistics(): JournalStatistics {
    return this.#options.replica.statistics;
  }

  get failing(): boolean {
    return this.#closed || this.#isAlone || this.#options.replica.failing;
  }

  get refuses(): boolean {
    return this.#isAlone || this.#options.replica.refuses;
  }

  get outOfRoom(): boolean {
    return this.#options.replica.outOfRoom;
  }

  /** True while this node's own disk takes nothing, whatever a majority of the others does. */
  get storeFails(): boolean {
    return this.#options.replica.failing;
  }

  /** Up to here this node has applied the log. */
  get position(): number {
    return this.#position;
  }

  /** Up to here its disk has what the log leads to: the log need not keep what is before. 0: not known. */
  get flushed(): number {
    return this.#flushed;
  }

  /**
   * Begins to apply what the log has; resolves when that is everything which was in it.
   * @param onLost nothing more comes, with the reason; where that is before, the promise rejects as well
   */
  follow(onLost: (reason: string) => void): Promise<void> {
    const lost = Promise.withResolvers<never>();
    this.#options.log.follow(this.#position, {
      onRecord: (record) => this.#take(record),
      onLost: (reason) => {
        onLost(reason);
        lost.reject(new Error(reason));
      },
    });
    return Promise.race([this.#current(), lost.promise]);
  }

  write(stretches: readonly Stretch[]): void {
    const { log, run, frames, clock, onFenced } = this.#options;
    const number = ++this.#number;
    this.#pending = number;
    let reason = "no answer";
    this.#patience = clock.after(patienceMilliseconds, () => this.#setAlone(true, reason));
    const record = writeRecord({ run, number, sent: frames.sent(), stretches });
    const onFailed = (why: string): void => {
      reason = why;
    };
    this.#appending = log.append(record, onFailed).then((outcome) => {
      // A run that is over has no say in the next one.
      if (outcome === "fenced" && !this.#closed) onFenced();
      if (outcome === "safe") this.#logged = number;
      this.#commitWithoutDisk();
    });
  }

  /** Resolves when the log has everything that was given to {@link write} until now, or never takes it. */
  appended(): Promise<void> {
    return this.#appending;
  }

  async restore(visitor: EntryVisitor, onPage: PageRead = () => {}): Promise<LastNumbers> {
    return this.#options.replica.scan(visitor, onPage);
  }

  async scan(visitor: EntryVisitor, onPage: PageRead): Promise<LastNumbers> {
    // What another node's shard has left is there for its successor.
    await this.#current();
    return this.#options.replica.scan(visitor, onPage);
  }

  hasMarks(): Promise<boolean> {
    return this.#options.replica.hasMarks();
  }

  presences(tell: (session: number, place: number | null) => void): Promise<void> {
    return this.#options.replica.presences(tell);
  }

  async readQueue(request: QueueRequest): Promise<PackedValues> {
    // A session that has come from another node has in its queue what was recorded there until then.
    await this.#current();
    return this.#options.replica.readQueue(request);
  }

  readForwardedPage(
    ...request: Parameters<SharedWriter["readForwardedPage"]>
  ): ReturnType<SharedWriter["readForwardedPage"]> {
    return this.#options.replica.readForwardedPage(...request);
  }

  swept(): Promise<void> {
    return this.#options.replica.swept();
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#patience?.cancel();
    this.#options.log.close();
    this.#goOn?.();
    // Whoever waits for a commit need not wait for this one.
    this.listener.state();
    await this.#options.replica.close({ hasLog: true });
  }

  /** A record of the log has come; the next one may when the promise resolves. */
  async #take({ position, node, bytes }: LogRecord): Promise<void> {
    const record = bytes.length === 0 ? null : readRecord(bytes);
    if (record !== null) await this.#options.frames.arrived(node, record);
    this.#arrived.push({ position, record, bytes: bytes.length });
    this.#applyNext();
    if (this.#arrived.reduce((sum, each) => sum + each.bytes, 0) <= waitingBytesMax) return;
    await new Promise<void>((resolve) => {
      this.#goOn = resolve;
    });
  }

  #applyNext(): void {
    if (this.#applying.length > 0 || this.#arrived.length === 0) return;
    const { replica, clock, logId } = this.#options;
    this.#applying = this.#arrived;
    this.#arrived = [];
    this.#goOn?.();
    this.#goOn = null;
    const stretches = this.#applying.flatMap(({ record }) => record?.stretches ?? []);
    const position = this.#applying.at(-1)?.position ?? 0;
    const { lastSession, lastBody } = this.given();
    this.#last = {
      lastSession: Math.max(lastSession, this.#last.lastSession),
      lastBody: Math.max(lastBody, this.#last.lastBody),
    };
    const isDue = clock.now() - this.#flushedAt >= flushMilliseconds;
    if (isDue) this.#flushedAt = clock.now();
    replica.write(
      [...stretches, { shardIndex: 0, events: positionEvent({ log: logId, position, ...this.#last }) }],
      isDue ? "now" : "later",
    );
    this.#flushes = isDue;
  }

  #applied(): void {
    const applied = this.#applying;
    this.#applying = [];
    this.#position = applied.at(-1)?.position ?? this.#position;
    if (this.#flushes) this.#flushed = this.#position;
    const reached = this.#waiting.filter(({ position }) => position <= this.#position);
    this.#waiting = this.#waiting.filter(({ position }) => position > this.#position);
    for (const { resolve } of reached) resolve();
    const { run } = this.#options;
    if (applied.some(({ record }) => record?.run === run && record.number === this.#pending)) this.#committed();
    this.#applyNext();
  }

  /**
   * A session that moves between two nodes waits for what each other one records of that. So a node whose disk is full
   * must go on recording, or no session would move anywhere.
   */
  #commitWithoutDisk(): void {
    const isLogged = this.#pending > 0 && this.#pending === this.#logged;
    if (isLogged && this.#options.replica.failing && !this.#closed) this.#committed();
  }

  #committed(): void {
    this.#pending = 0;
    this.#patience?.cancel();
    this.#patience = null;
    this.#setAlone(false, "");
    this.listener.written();
  }

  #setAlone(isAlone: boolean, reason: string): void {
    if (this.#isAlone === isAlone) return;
    this.#isAlone = isAlone;
    const { logger } = this.#options;
    if (isAlone) logger.error("no majority of the cluster answers: what has to be safe is refused", { reason });
    else logger.info("a majority of the cluster answers again");
    this.listener.state();
  }

  /** Resolves when this node has applied what the log has now. */
  async #reachEnd(): Promise<void> {
    const end = await this.#options.log.end();
    if (end <= this.#position) return;
    await new Promise<void>((resolve) => void this.#waiting.push({ position: end, resolve }));
  }
}
