import type { DamagePolicy } from "../engine/checkpoint-host.ts";
import type { Database } from "../engine/database.ts";

/** A database that a journal writes to. */
export interface JournalDatabase {
  /** The data directory, for error messages. */
  readonly path: string;
  readonly database: Database;
  /** If it tolerates `nothing`, the owner closes a corrupt store. Readers wait until then. */
  readonly policy?: DamagePolicy | undefined;
  close(): Promise<void>;
}
