import { WorldError } from "../../base/mod.ts";
import type { EntryVisitor, LastNumbers } from "../level/restore.ts";
import type { QueueRequest } from "../stored-message.ts";
import type { JournalStatistics } from "../journal.ts";
import type { Lease } from "./lease.ts";
import { Owners } from "./owners.ts";
import { pageOf, PartWriter } from "./part-writer.ts";
import type { SharedStore } from "./shared-store.ts";
import type { SharedWriter } from "./shared-writer.ts";
import type { FromStore, StorePort, ToStore } from "./store-message.ts";

type Port = StorePort<FromStore, ToStore>;

/** One shard, as the thread that has the store sees it. */
interface Client {
  readonly shardIndex: number;
  readonly port: Port;
  /** Resolves when the shard has taken the part in that it was given last. */
  took: () => void;
  /** True once it has ended. */
  isGone: boolean;
}

/** Entries of one page of what is on its way to a shard. */
const forwardedPerPage = 512;
const forwardedBytesMax = 1024 * 1024;

/**
 * One store for several shards, on the thread that supervises theirs. What all shards bring while a batch is written is
 * the next batch, with one flush of the disk; so group commit goes over all shards, and whatever one turn of a shard
 * recorded is there or not there as a whole.
 *
 * It knows at which place each session is, so that a shard that takes the place of a crashed one gets the same ones.
 */
export class StoreServer implements SharedStore {
  /** How long the shards may promise anything; null: for ever, there is no other machine. */
  readonly lease: Lease | null;
  /** Shards that begin together: the store is read when all of them are there. Default: all that may share it. */
  beginning: number;
  readonly #writer: SharedWriter;
  readonly #shardCount: number;
  readonly #indexCount: () => number;
  readonly #owners: Owners;
  readonly #clients = new Map<number, Client>();
  /** Shards of machines without a store, which only read here. */
  readonly #readers = new Set<Client>();
  /** Number of the last thing that has set out for a shard. */
  #lastForwarded = 0;
  #waiting: { readonly client: Client; readonly events: Buffer }[] = [];
  #writing: { readonly client: Client; readonly events: Buffer }[] | null = null;
  /** Shards that wait for the first reading of the store. */
  readonly #asked: Client[] = [];
  #read: Promise<void> | null = null;
  /** Who waits until a batch is safe, or the store fails. */
  readonly #afterBatch: (() => void)[] = [];

  /**
   * @param shardCount shards that may share the store
   * @param indexCount those that there are by now, where machines may join; their indexes are below this number
   */
  constructor(
    writer: SharedWriter,
    shardCount: number,
    lease: Lease | null = null,
    indexCount: () => number = () => shardCount,
  ) {
    this.lease = lease;
    this.beginning = shardCount;
    this.#writer = writer;
    this.#shardCount = shardCount;
    this.#indexCount = indexCount;
    this.#owners = new Owners(shardCount);
    writer.listener = {
      stretch: ({ events, shardIndex }) => this.#owners.note(events, shardIndex),
      written: () => this.#written(),
      forwardedPage: (forwardedMessages) => this.#setOut(forwardedMessages),
      failing: () => {},
      state: () => this.#tellState(),
    };
  }

  /** Counters of the store itself: those of the shards tell of their own shares. */
  get statistics(): JournalStatistics {
    return this.#writer.statistics;
  }

  /** The largest numbers that were given to sessions and bodies, as far as is known here. */
  get lastNumbers(): Pick<LastNumbers, "lastSession" | "lastBody"> {
    return this.#owners;
  }

  get refuses(): boolean {
    return this.#writer.refuses;
  }

  /**
   * To be called first where other machines run the broker already: each shard that comes is the successor of one that
   * ran elsewhere. Nothing may be written meanwhile.
   */
  async follow(): Promise<void> {
    const { lastForwarded } = await this.#owners.follow(this.#writer);
    this.#lastForwarded = Math.max(this.#lastForwarded, lastForwarded);
    this.#read = Promise.resolve();
  }

  /** A shard comes. What its predecessor with the same index has sent is written first. */
  attach(shardIndex: number, port: Port): void {
    const client: Client = { shardIndex, port, took: () => {}, isGone: false };
    this.#clients.set(shardIndex, client);
    port.onMessage = (message) => this.#receive(client, message);
    this.#tellStateTo(client);
  }

  /**
   * A shard of another machine reads here from now on; it records elsewhere. The store has to have been read.
   * @returns ends that
   */
  attachReader(shardIndex: number, port: Port): () => void {
    const client: Client = { shardIndex, port, took: () => {}, isGone: false };
    this.#readers.add(client);
    port.onMessage = (message) => this.#receive(client, message);
    this.#tellStateTo(client);
    // It may have read at another machine until now, which did not come to tell it of everything.
    port.send({ kind: "waiting", last: this.#lastForwarded, count: 0 });
    return () => {
      this.#readers.delete(client);
      client.isGone = true;
      client.took();
    };
  }

  /** The shard with this index has ended, or crashed: what it has sent still counts, unless it is forgotten. */
  detach(shardIndex: number): void {
    const client = this.#clients.get(shardIndex);
    if (client === undefined) return;
    this.#clients.delete(shardIndex);
    client.isGone = true;
    client.took();
    client.port.close();
    if (this.#read !== null || !this.#asked.includes(client)) return;
    // Those that wait with it for the first reading would wait for ever.
    const failed = failure(0, new Error("another shard has ended before all were there"));
    for (const { port } of this.#asked.splice(0)) port.send(failed);
  }

  /**
   * Forgets what a shard with this index that has ended has left, as far as nobody has begun to make it safe: it
   * would come behind what other machines record about its end, and nobody was told that it is safe.
   */
  forget(shardIndex: number): void {
    this.#waiting = this.#waiting.filter(({ client }) => client.shardIndex !== shardIndex);
  }

  /** Resolves when nothing that ended sessions left behind is being deleted. */
  swept(): Promise<void> {
    return this.#writer.swept();
  }

  /** Closes the store, behind all that was sent. */
  async close(): Promise<void> {
    while (this.#writing !== null && !this.#writer.failing) await this.#batch();
    await this.#writer.close();
  }

  #receive(client: Client, message: ToStore): void {
    switch (message.kind) {
      case "restore":
        return this.#restore(client);
      case "took":
        return client.took();
      case "write": {
        const { buffer, byteOffset, length } = message.events;
        this.#waiting.push({ client, events: Buffer.from(buffer, byteOffset, length) });
        return this.#writeNext();
      }
      case "queue":
        return void this.#readQueue(client, message.id, message.request);
      case "forwardedMessages":
        return void this.#readForwardedPage(client, message.after);
      case "close":
        client.port.send({ kind: "closed" });
        return this.detach(client.shardIndex);
    }
  }

  #writeNext(): void {
    if (this.#writing !== null || this.#waiting.length === 0) return;
    this.#writing = this.#waiting;
    this.#waiting = [];
    this.#writer.write(this.#writing.map(({ client, events }) => ({ shardIndex: client.shardIndex, events })));
  }

  #written(): void {
    const written = this.#writing ?? [];
    this.#writing = null;
    for (const { client } of written) client.port.send({ kind: "written" });
    this.#writeNext();
    this.#tellBatch();
  }

  /** Resolves when the next batch is safe, or the store fails. */
  #batch(): Promise<void> {
    return new Promise((resolve) => void this.#afterBatch.push(resolve));
  }

  #tellBatch(): void {
    for (const resolve of this.#afterBatch.splice(0)) resolve();
  }

  /** Resolves when everything that has come until now is safe; what comes meanwhile is not waited for. */
  async #settled(): Promise<void> {
    const last = this.#waiting.at(-1) ?? this.#writing?.at(-1);
    if (last === undefined) return;
    while (this.#waiting.includes(last) || this.#writing?.includes(last) === true) await this.#batch();
  }

  #setOut(forwardedMessages: readonly { readonly shardIndex: number; readonly number: number }[]): void {
    const waiting = new Map<number, { last: number; count: number }>();
    for (const { shardIndex, number } of forwardedMessages) {
      this.#lastForwarded = number;
      const known = waiting.get(shardIndex);
      if (known === undefined) {
        waiting.set(shardIndex, { last: number, count: 1 });
      } else {
        known.last = number;
        known.count++;
      }
    }
    for (const [shardIndex, news] of waiting) this.#clients.get(shardIndex)?.port.send({ kind: "waiting", ...news });
    for (const { shardIndex, port } of this.#readers) {
      const news = waiting.get(shardIndex);
      if (news !== undefined) port.send({ kind: "waiting", ...news });
    }
  }

  #tellState(): void {
    for (const client of [...this.#clients.values(), ...this.#readers]) this.#tellStateTo(client);
    if (this.#writer.failing) this.#tellBatch();
  }

  #tellStateTo({ port }: Client): void {
    const { failing, refuses, outOfRoom, statistics } = this.#writer;
    port.send({ kind: "state", failing, refuses, outOfRoom, storeBytes: statistics.storeBytes });
  }

  async #readQueue({ port }: Client, id: number, request: QueueRequest): Promise<void> {
    try {
      const values = await this.#writer.readQueue(request);
      port.send({ kind: "queue", id, values }, [values.buffer]);
    } catch (error) {
      port.send(failure(id, error));
    }
  }

  async #readForwardedPage({ port, shardIndex }: Client, after: number): Promise<void> {
    try {
      const request = { shardIndex, after, entriesMax: forwardedPerPage, bytesMax: forwardedBytesMax };
      const page = pageOf(await this.#writer.readForwardedPage(request));
      port.send({ kind: "forwardedMessages", page }, [page.values.buffer]);
    } catch {
      // The store was closed meanwhile: what is on its way is there at the next start.
    }
  }

  /** At first all shards are waited for and the store is read once; a shard that comes later gets its part alone. */
  #restore(client: Client): void {
    if (this.#read !== null) {
      void this.#read.then(() => this.#restorePlace(client));
      return;
    }
    this.#asked.push(client);
    if (this.#asked.length === this.beginning) this.#read = this.#restoreAll();
  }

  async #restoreAll(): Promise<void> {
    const dependencies = this.#asked.map((client) => new PartWriter(client));
    try {
      await this.#owners.read(this.#writer);
      await this.#writer.resumeTime();
      for (const client of this.#asked) this.#tellTime(client);
      const found = await this.#writer.restore(this.#spread(dependencies), () => flush(dependencies));
      this.#owners.found(found);
      this.#lastForwarded = Math.max(this.#lastForwarded, found.lastForwarded);
      await flush(dependencies);
      for (const { port } of this.#asked) port.send(this.#restored(found.lastForwarded));
    } catch (error) {
      for (const { port } of this.#asked) port.send(failure(0, error));
    }
  }

  async #restorePlace(client: Client): Promise<void> {
    const part = new PartWriter(client);
    try {
      // What its predecessor had sent is part of what it left, and so is what others had for it.
      await this.#settled();
      this.#tellTime(client);
      await this.#writer.scan(this.#spread([part]), () => flush([part]));
      await flush([part]);
      client.port.send(this.#restored(0));
    } catch (error) {
      client.port.send(failure(0, error));
    }
  }

  #tellTime({ port }: Client): void {
    port.send({ kind: "time", ahead: this.#writer.time.ahead });
  }

  /** @param lastForwarded up to here it was told of all that is on its way, where that was not all for this index */
  #restored(lastForwarded: number): FromStore {
    const { lastSession, lastBody } = this.#owners;
    const counts = { shardCount: this.#shardCount, indexCount: this.#indexCount() };
    return { kind: "restored", lastSession, lastBody, lastForwarded, ...counts };
  }

  /** Each session goes to its shard, retained messages to all. */
  #spread(dependencies: readonly PartWriter[]): EntryVisitor {
    const at = (shardIndex: number): PartWriter | undefined =>
      dependencies.find((part) => part.shardIndex === shardIndex % this.#shardCount);
    return {
      ofSession: (session, bytes, start, end) => {
        at(this.#owners.ofEntry(session, bytes, start, end))?.values.push(bytes.subarray(start, end));
      },
      queue: (queue) => at(this.#owners.of(queue.session))?.queues.push(queue),
      retained: (value) => {
        for (const part of dependencies) part.values.push(value);
      },
      mark: (mark) => at(this.#owners.ofMark(mark))?.marks.push(mark),
      forwarded: (entry) => at(this.#owners.heirOf(entry.shardIndex))?.forwardedMessages.push(entry),
      delayed: (shardIndex, value) => at(shardIndex)?.values.push(value),
    };
  }
}

async function flush(dependencies: readonly PartWriter[]): Promise<void> {
  for (const part of dependencies) await part.flush();
}

function failure(id: number, error: unknown): FromStore {
  const message = error instanceof Error ? error.message : String(error);
  return { kind: "failed", id, code: error instanceof WorldError ? error.code : null, message };
}
