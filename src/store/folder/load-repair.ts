import type { repairStore } from "./repair-store.ts";

/** Loads {@link repairStore} on demand, so that a broker does not pay for it at every start. */
export async function loadRepair(): Promise<typeof repairStore> {
  return (await import("./repair-store.ts")).repairStore;
}
