import type { Logger } from "../../base/mod.ts";
import type { DatabaseCopy, JournalDatabase } from "./level-store.ts";
import type { Database } from "./open-database.ts";

/** Runs the reads that may outlast a compaction on a copy of the database: see {@link JournalDatabase.openCopy}. */
export class LongReads {
  readonly #store: JournalDatabase;
  readonly #logger: Logger;
  #hasWrites = false;

  constructor(store: JournalDatabase, logger: Logger) {
    this.#store = store;
    this.#logger = logger;
  }

  /** Call before the first commit. Until then, reads need no copy. */
  expectWrites(): void {
    this.#hasWrites = true;
  }

  /** @throws AkasaError `store_damaged` */
  run<T>(read: (database: Database) => Promise<T>): Promise<T> {
    const opening = this.#openCopy();
    if (opening === null) return this.#store.guarded(() => read(this.#store.database));
    return this.#store.guarded(async () => {
      const copy = await opening;
      try {
        return await read((copy ?? this.#store).database);
      } finally {
        // A failover does not wait for the removal.
        void copy?.close();
      }
    });
  }

  /** Like {@link run}, for a read that yields pages. */
  async *pages<Page>(read: (database: Database) => AsyncIterable<Page>): AsyncGenerator<Page> {
    const copy = await this.#openCopy();
    try {
      yield* read((copy ?? this.#store).database);
    } finally {
      void copy?.close();
    }
  }

  /** Returns null if no copy is needed, and resolves to null if the copy cannot be made. */
  #openCopy(): Promise<DatabaseCopy | null> | null {
    const opening = this.#hasWrites ? this.#store.openCopy?.() : undefined;
    if (opening === undefined) return null;
    return opening.catch((error: unknown) => {
      // The read fails anyway if the store has been closed.
      if (this.#store.database.status !== "open") return null;
      // Sessions must fail over, and nodes must catch up, even if this disk is full.
      const fields = { error: error instanceof Error ? error.message : String(error) };
      this.#logger.warn("store copy failed; reading the live database instead", fields);
      return null;
    });
  }
}
