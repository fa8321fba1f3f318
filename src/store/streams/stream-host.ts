import { type Clock, type Logger, Semaphore } from "../../base/mod.ts";
import { KeySpace, spaceStart } from "../events/store-keys.ts";
import type { Database } from "../level/open-database.ts";
import type { StoreTime } from "../store-time.ts";
import type { StreamRequest, StreamResponse } from "./stream-request.ts";
import type { StreamStore } from "./stream-store.ts";

/** What the streams and queues of a store need from its writer. */
export interface StreamStoreDependencies {
  /** Returns the database, which is replaced after a failed write. */
  readonly database: () => Database;
  /** Runs a write outside a commit. Returns false if the store cannot be written now. */
  readonly maintain: (write: (database: Database) => Promise<void>) => Promise<boolean>;
  /** See {@link StreamHost.repair}. */
  readonly repair: (lastSpace: KeySpace) => Promise<void>;
  /** Called with the number of messages and dead letters of a deleted queue. */
  readonly onQueueDeleted: (entries: number) => void;
  /** Limits the reads that may scan a whole stream, which would otherwise occupy the threads that commits need. */
  readonly scans: Semaphore;
  readonly time: StoreTime;
  readonly pace: Clock;
  readonly logger: Logger;
}

/** Dependencies of a {@link StreamHost}. */
export interface StreamHostDependencies extends Omit<StreamStoreDependencies, "scans" | "repair"> {
  /** Discards the corrupt stream data in the tables up to a key space, and returns their paths. Never rejects. */
  readonly repairTables: (lastSpace: KeySpace) => Promise<readonly string[]>;
}

/** Pause after a repair that has found nothing. */
const repairPauseMilliseconds = 60_000;

/** Loads the {@link StreamStore} when the first stream or queue appears, so that other brokers do not pay for it. */
export class StreamHost {
  /** Null until it is loaded. */
  store: StreamStore | null = null;
  readonly #dependencies: StreamStoreDependencies;
  #loading: Promise<StreamStore> | null = null;
  /** Resolves when the store is loaded, or with null when the host is closed. */
  readonly #loaded = Promise.withResolvers<StreamStore | null>();
  #isEmpty = false;
  #isRestored = false;
  #isClosed = false;
  readonly #repairTables: StreamHostDependencies["repairTables"];
  /** By last key space: the latest repair, and the monotonic time before which it is not repeated. */
  readonly #repairs = new Map<KeySpace, { readonly done: Promise<void>; nextAt: number }>();

  constructor({ repairTables, ...dependencies }: StreamHostDependencies) {
    this.#repairTables = repairTables;
    this.#dependencies = { ...dependencies, scans: new Semaphore(2), repair: (lastSpace) => this.repair(lastSpace) };
  }

  /**
   * Discards and logs corrupt stream data, which would otherwise fail the reads and compactions of neighboring data.
   * Reads all tables that begin in or before the key space. Never rejects.
   */
  async repair(lastSpace: KeySpace): Promise<void> {
    const { pace, logger } = this.#dependencies;
    if (this.#isClosed || (this.#isEmpty && this.store === null)) return;
    const last = this.#repairs.get(lastSpace);
    if (last !== undefined && pace.now() < last.nextAt) return last.done;
    const done = this.#repairTables(lastSpace).then((files) => {
      for (const file of files) logger.error("store table has corrupt stream data; discarded that data", { file });
      repair.nextAt = files.length === 0 ? pace.now() + repairPauseMilliseconds : -Infinity;
    });
    const repair = { done, nextAt: Infinity };
    this.#repairs.set(lastSpace, repair);
    return done;
  }

  /** Resolves when the running repairs have ended. */
  async repaired(): Promise<void> {
    for (const { done } of this.#repairs.values()) await done;
  }

  /** Call at startup, once the store's time base is valid. @throws AkasaError `store_damaged` */
  async restore(): Promise<void> {
    await this.#loadIfUsed();
    this.#isRestored = true;
    this.store?.start();
  }

  load(): Promise<StreamStore> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = null;
      throw error;
    });
    return this.#loading;
  }

  async read(request: StreamRequest): Promise<StreamResponse> {
    await this.#loadIfUsed();
    if (this.store !== null || request.kind !== "watch") return (this.store ?? (await this.load())).read(request);
    if (request.after < 0) return { version: 0, destinations: [], statuses: [] };
    const store = await this.#loaded.promise;
    if (store === null) throw new Error("the store is closed");
    return store.read(request);
  }

  close(): void {
    this.#isClosed = true;
    this.#loaded.resolve(null);
    this.store?.close();
  }

  async #loadIfUsed(): Promise<void> {
    if (this.store !== null || this.#isEmpty) return;
    const range = { gte: spaceStart(KeySpace.destination), lt: spaceStart(KeySpace.destination + 1), limit: 1 };
    if ((await this.#dependencies.database().keys(range).all()).length > 0) await this.load();
    else this.#isEmpty = true;
  }

  async #load(): Promise<StreamStore> {
    const store = await (await import("./stream-store.ts")).StreamStore.open(this.#dependencies);
    this.store = store;
    if (this.#isRestored) store.start();
    this.#loaded.resolve(store);
    return store;
  }
}
