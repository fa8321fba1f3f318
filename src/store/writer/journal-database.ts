import type { Database } from "../engine/database.ts";

/** A database that a journal writes to. */
export interface JournalDatabase {
  /** The data directory, for error messages. */
  readonly path: string;
  readonly database: Database;
  close(): Promise<void>;
}
