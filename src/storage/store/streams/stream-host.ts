import { type Clock, type Logger, Semaphore } from "../../../foundation/base/mod.ts";
import { KeySpace, spaceRange } from "../events/store-keys.ts";
import { type Database, firstKey } from "../engine/database.ts";
import type { StoreTime } from "../store-time.ts";
import type { StreamRequest, StreamResponse } from "./stream-request.ts";
import type { StreamStore } from "./stream-store.ts";

/** What the streams and queues of a store need from its writer. */
export interface StreamStoreDependencies {
  readonly database: Database;
  /** Called if a pass of the retention fails. The next pass repeats its work. */
  readonly onMaintenanceFailed: (error: unknown) => void;
  /** Limits the reads that may scan a whole stream, which would otherwise delay the reads that commits need. */
  readonly scans: Semaphore;
  /** The estimated memory of all compaction indexes. */
  readonly compactionMemory: { bytes: number };
  readonly time: StoreTime;
  readonly pace: Clock;
  readonly logger: Logger;
}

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

  constructor(dependencies: Omit<StreamStoreDependencies, "scans" | "compactionMemory">) {
    this.#dependencies = { ...dependencies, scans: new Semaphore(2), compactionMemory: { bytes: 0 } };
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
    this.#loaded.resolve(null);
    this.store?.close();
  }

  async #loadIfUsed(): Promise<void> {
    if (this.store !== null || this.#isEmpty) return;
    if ((await firstKey(this.#dependencies.database, spaceRange(KeySpace.destination))) !== null) await this.load();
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
