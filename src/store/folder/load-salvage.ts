import type * as Salvage from "./salvage-replica.ts";

/** Loads the salvage of a replica, which only a cluster node with corrupt data needs. */
export function loadSalvage(): Promise<typeof Salvage> {
  return import("./salvage-replica.ts");
}
