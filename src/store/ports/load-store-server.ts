import type { StoreServer } from "./store-server.ts";

/** Loads the {@link StoreServer} class on demand, because a broker with one shard does not need it. */
export async function loadStoreServer(): Promise<typeof StoreServer> {
  return (await import("./store-server.ts")).StoreServer;
}
