import { AkasaError } from "../../base/mod.ts";
import { formatVersion } from "../events/event-type.ts";
import type { Database } from "./open-database.ts";

/** Upgrades a store from one format version to the next. */
export interface Migration {
  /** The source version. The result is `from + 1`. */
  readonly from: number;
  /** Changes the database, in any number of batches. Must be idempotent, because it runs again after a crash. */
  run(database: Database): Promise<void>;
}

/**
 * All migrations, in order.
 *
 * Format 2: each value ends with a checksum. Format 1 values are still read without one, so nothing is rewritten, but
 * an older Akasa must not open the directory.
 *
 * Format 3: a queued message that a `deliver` hook renamed also stores its published topic, and a broker with flows
 * stores the publisher's user name. A session stores its last connection. Existing values stay as they are. An older
 * Akasa would discard such messages as damaged, so it must not open the directory.
 */
export const migrations: readonly Migration[] = [
  { from: 1, run: () => Promise.resolve() },
  { from: 2, run: () => Promise.resolve() },
];

/** The data directory that {@link migrate} upgrades. */
export interface Migrating {
  readonly path: string;
  readonly database: Database;
  /** Version of the data. */
  readonly version: number;
  /** Durably records the directory's new format version. */
  readonly noteVersion: (version: number) => Promise<void>;
}

/**
 * Upgrades an older store step by step. Each step is fsynced before its version is recorded, so a crash repeats it.
 * @throws AkasaError `store_too_old`, before any change, if a step is missing; or the error of a step
 */
export async function migrate(
  { path, database, version, noteVersion }: Migrating,
  steps: readonly Migration[] = migrations,
  target: number = formatVersion,
): Promise<void> {
  const wanted = Array.from({ length: target - version }, (_, index) => version + index);
  const missing = wanted.find((from) => !steps.some((step) => step.from === from));
  if (missing !== undefined) {
    throw new AkasaError(
      "store_too_old",
      `${path}: the data has format ${version}, which this version of Akasa (format ${target}) cannot upgrade; ` +
        "run an intermediate version first, or migrate the data with the old version's akasa export",
    );
  }
  for (const from of wanted) {
    await steps.find((step) => step.from === from)?.run(database);
    // A synchronous no-op write also fsyncs the step's earlier writes.
    await database.batch().del(Buffer.of(0)).write({ sync: true });
    await noteVersion(from + 1);
  }
}
