// Loads the parts of the store that most brokers never use, so that they cost nothing at a start.
import type * as CheckpointRepair from "./folder/repair-checkpoint.ts";
import type * as LogRepair from "./folder/repair-log.ts";
import type { repairStore } from "./folder/repair-store.ts";
import type * as Salvage from "./folder/salvage-replica.ts";
import type { SharedJournal } from "./ports/shared-journal.ts";
import type { StoreServer } from "./ports/store-server.ts";
import type { SessionDirectory } from "./writer/session-directory.ts";

/** For `akasa repair`. */
export async function loadRepair(): Promise<typeof repairStore> {
  return (await import("./folder/repair-store.ts")).repairStore;
}

/** For a standalone broker with corrupt data. */
export function loadCheckpointRepair(): Promise<typeof CheckpointRepair> {
  return import("./folder/repair-checkpoint.ts");
}

/** For a standalone broker whose log has a hole. */
export function loadLogRepair(): Promise<typeof LogRepair> {
  return import("./folder/repair-log.ts");
}

/** For a cluster node with corrupt data. */
export function loadSalvage(): Promise<typeof Salvage> {
  return import("./folder/salvage-replica.ts");
}

/** For a broker with several shards. */
export async function loadStoreServer(): Promise<typeof StoreServer> {
  return (await import("./ports/store-server.ts")).StoreServer;
}

/** For a broker with several shards. */
export async function loadSharedJournal(): Promise<typeof SharedJournal> {
  return (await import("./ports/shared-journal.ts")).SharedJournal;
}

/** Like `instanceof`, but needs no loaded class. */
export function isSharedJournal(journal: object): journal is SharedJournal {
  return "indexCount" in journal;
}

/** Loads the session directory, which only a cluster has. */
export async function loadSessionDirectory(): Promise<typeof SessionDirectory> {
  return (await import("./writer/session-directory.ts")).SessionDirectory;
}
