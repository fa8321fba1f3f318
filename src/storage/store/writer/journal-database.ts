import type { DamagePolicy } from "../engine/checkpoint-host.ts";
import type { Database } from "../engine/database.ts";

/** A database that a journal writes to. */
export interface JournalDatabase {
  /** The data directory, for error messages. */
  readonly path: string;
  readonly database: Database;
  /** True if the owner learns of corruption, and closes the store. Readers wait until then. Default: false. */
  readonly reportsDamage?: boolean;
  readonly policy?: DamagePolicy | undefined;
  close(): Promise<void>;
}
