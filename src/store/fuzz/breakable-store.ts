import type { Database } from "../engine/database.ts";
import { DiskStore } from "../folder/disk-store.ts";
import type { JournalDatabase } from "../writer/journal-database.ts";

/** A store with injectable write failures. */
export class BreakableStore implements JournalDatabase {
  /** The error with which every write fails; null if writes succeed. */
  broken: Error | null = null;
  /** Writes tried. */
  attempts = 0;
  /** Overrides the reported size; null reports the real size. */
  reportedSize: number | null = null;
  readonly path: string;
  readonly database: Database;
  readonly #inner: DiskStore;

  private constructor(inner: DiskStore) {
    const { database } = inner;
    const bytes = (): number => this.reportedSize ?? database.bytes;
    this.#inner = inner;
    this.path = inner.path;
    this.database = {
      get bytes() {
        return bytes();
      },
      get problem() {
        return database.problem;
      },
      read: (request) => database.read(request),
      getMany: (keys) => database.getMany(keys),
      write: (batch, flush) => {
        this.attempts++;
        return this.broken === null ? database.write(batch, flush) : Promise.reject(this.broken);
      },
      snapshot: () => database.snapshot(),
      limitTo: (bytesMax) => database.limitTo(bytesMax),
      maintain: () => database.maintain(),
      scrub: (stream) => database.scrub(stream),
      close: () => database.close(),
    };
  }

  static async open(path: string): Promise<BreakableStore> {
    return new BreakableStore(await DiskStore.open(path));
  }

  close(): Promise<void> {
    return this.#inner.close();
  }
}
