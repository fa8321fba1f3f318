// The one memory budget of a shard. See docs/guide/limits.md.

/** The percentage of the budget up to which each use may grow. Later uses are refused last. */
export const MemoryUse = {
  /** What can stay in the store instead: indexes, and the messages that returning clients fetch. */
  cache: 60,
  /** Data that outlives connections: persistent sessions, their subscriptions, retained and delayed messages. */
  state: 85,
  /** Messages and indexes of queues that can wait on disk instead, and messages in flight. */
  window: 90,
  /** New messages for queues that exist only in memory. */
  queue: 95,
  /** Connections, with a few subscriptions and a will. */
  client: 100,
  /** Messages from other shards, which then refuse their publishers. */
  overdraft: 101,
  /** Messages whose publisher can no longer be refused. They borrow from the room for garbage. */
  accepted: 110,
} as const;

/** One of {@link MemoryUse}'s values. */
export type MemoryUse = (typeof MemoryUse)[keyof typeof MemoryUse];

/** Bytes of the V8 heap for each item. `memory-costs.test.ts` compares them with the real heap. */
export const heapCost = {
  /** Without its names. With a dormant queue, so that a broadcast to stored sessions needs no further memory. */
  session: 680,
  /** With a send queue. */
  connection: 2200,
  /** Without its filter. */
  subscription: 170,
  /** The parts of a send queue. */
  queue: 350,
  outbox: 750,
  policies: 250,
  index: 350,
  sweep: 1600,
  /** A message that has a buffer, without the text of its topic. */
  message: 600,
  /** A retained message as a string, without its characters. */
  packedRetained: 60,
  /** A topic that a replay of retained messages omits, without its characters. */
  skippedTopic: 60,
  /** The largest message in flight that has no buffer. */
  packedMessage: 2400,
} as const;

/** An amount of memory. */
export interface MemorySize {
  readonly heapBytes: number;
  /** The heap and the buffers together. */
  readonly totalBytes: number;
}

/** The usage that a shard derives from its gauges, so that the publish path need not report it. */
export interface MemorySample extends MemorySize {
  readonly clients: number;
  /** The heap for the state of all shards, which one shard may have to restore. */
  readonly fleetBytes: number;
  /** The heap that one message for all sessions may need. */
  readonly broadcastBytes: number;
}

const unlimited: MemorySize = { heapBytes: Infinity, totalBytes: Infinity };
const unused: MemorySample = { heapBytes: 0, totalBytes: 0, clients: 0, fleetBytes: 0, broadcastBytes: 0 };

/** The allowances of all clients together take this part of the room for garbage, relative to the budget. */
const allowancePart = 1 / 32;
const allowanceBytesMax = 1024 * 1024;

/** Reporting a smaller queue to the other shards would cost about as much memory as it saves. */
const stoppedQueueBytesMin = 16 * 1024;

/** Adds up the memory of a shard's data, and decides whether the data may grow. */
export class MemoryLedger {
  /** Bytes of unacknowledged messages that each session may keep without being charged. */
  allowanceBytes: number = allowanceBytesMax;
  /** False while any message for any number of sessions fits. The publish path reads nothing else. */
  isShort = false;
  /** The memory of stored messages on their way to clients. Reads wait for room, so they make nothing else fail. */
  readBytes = 0;
  /** The sessions that wait for that room. */
  waitingReaders = 0;
  /** True while the whole process is near its memory limit, whatever the budget says. */
  isProcessTight = false;
  readonly #budget: MemorySize;
  readonly #measure: () => MemorySample;
  #sampled = unused;
  readonly #charged = { heapBytes: 0, totalBytes: 0 };
  /** The restored data beyond {@link MemoryUse.state}. It shrinks as data is deleted. */
  #waived: MemorySize = unused;

  /** @param budget read on each use, because a reload can change it */
  constructor(budget: MemorySize = unlimited, measure: () => MemorySample = () => unused) {
    this.#budget = budget;
    this.#measure = measure;
  }

  /** Adds bytes that no gauge shows, or releases them if negative. */
  charge(heapBytes: number, totalBytes: number = heapBytes): void {
    this.#charged.heapBytes += heapBytes;
    this.#charged.totalBytes += totalBytes;
    this.isShort = !this.hasRoom(MemoryUse.queue, this.#sampled.broadcastBytes);
  }

  /** Reads the gauges, and returns the usage. Call on each tick. */
  sample(): MemorySize {
    const { heapBytes, totalBytes, clients } = (this.#sampled = this.#measure());
    const budgetBytes = Math.min(this.#budget.heapBytes, this.#budget.totalBytes);
    this.allowanceBytes = Math.floor(Math.min(allowanceBytesMax, (budgetBytes * allowancePart) / clients));
    this.#waived = { heapBytes: this.#stillWaived("heapBytes"), totalBytes: this.#stillWaived("totalBytes") };
    this.charge(0);
    return { heapBytes: heapBytes + this.#charged.heapBytes, totalBytes: totalBytes + this.#charged.totalBytes };
  }

  /** Returns true if an addition fits, by the last sample and the charges since then. Allocates nothing. */
  hasRoom(use: MemoryUse, heapBytes = 0, totalBytes: number = heapBytes): boolean {
    const budget = this.#budget;
    if (use === MemoryUse.state && this.#sampled.fleetBytes * 100 > budget.heapBytes * MemoryUse.window) return false;
    const heap = this.#sampled.heapBytes + this.#charged.heapBytes - this.#waived.heapBytes + heapBytes;
    const total = this.#sampled.totalBytes + this.#charged.totalBytes - this.#waived.totalBytes + totalBytes;
    return heap * 100 <= budget.heapBytes * use && total * 100 <= budget.totalBytes * use;
  }

  /** True while {@link readBytes} may grow. Their buffers are outside the heap, so a full heap does not stop them. */
  get hasRoomForReads(): boolean {
    const bytes = this.#sampled.totalBytes + this.#charged.totalBytes + this.readBytes;
    return bytes * 100 <= this.#budget.totalBytes * MemoryUse.cache;
  }

  /** Returns true if the other shards should refuse the publishers of a queue that has these bytes in memory. */
  stopsQueue(memoryBytes: number): boolean {
    return this.isShort && memoryBytes >= stoppedQueueBytesMin && !this.hasRoom(MemoryUse.queue);
  }

  /** The used part of the budget, by the last sample. */
  get filled(): number {
    const of = (part: keyof MemorySize): number => (this.#sampled[part] + this.#charged[part]) / this.#budget[part];
    return Math.max(of("heapBytes"), of("totalBytes") + this.readBytes / this.#budget.totalBytes);
  }

  /** Like {@link hasRoom}, after a new sample. For additions that only a gauge will show. */
  admits(use: MemoryUse, heapBytes = 0, totalBytes: number = heapBytes): boolean {
    this.sample();
    return this.hasRoom(use, heapBytes, totalBytes);
  }

  /** Call after a restore. Data beyond the budget must not lock out the clients that could fetch or delete it. */
  restored(): void {
    this.#waived = unlimited;
    this.sample();
  }

  #stillWaived(part: keyof MemorySize): number {
    const beyond = this.#sampled[part] + this.#charged[part] - (this.#budget[part] * MemoryUse.state) / 100;
    return Math.min(this.#waived[part], Math.max(0, beyond));
  }
}
