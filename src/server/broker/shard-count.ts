import { runtimeName, systemClock, AkasaError } from "../../foundation/base/mod.ts";
import { type Config, memoryBudget } from "../../foundation/config/mod.ts";
import type { BrokerServices } from "../shard/mod.ts";

/** The number of shards to run, with the reason if `auto` fell back to one shard. */
export interface ShardCount {
  readonly count: number;
  readonly reason: string | null;
}

/**
 * Determines the number of shards from the configuration.
 * @throws AkasaError `config_invalid` if several shards were requested explicitly but threads cannot be used
 */
export function shardCountOf(config: Config, services: BrokerServices): ShardCount {
  const { shards } = config;
  const wanted = shards === "auto" ? memoryBudget(config).shards : shards;
  const blocker = wanted === 1 ? null : whyNoThreads(services);
  if (blocker === null) return { count: wanted, reason: null };
  if (shards === "auto") return { count: 1, reason: blocker };
  throw new AkasaError("config_invalid", `shards: expected 1, got ${shards}: ${blocker}`);
}

/** Returns why shards cannot run in threads, or null if they can. */
export function whyNoThreads({ hooks, plugins = [], clock, random }: BrokerServices): string | null {
  if (runtimeName() !== "Node.js") return `shard threads need Node.js, and this is ${runtimeName()}`;
  if (hooks !== undefined && [hooks].flat().length > 0) {
    return "hook objects cannot be passed to other threads; list their module under `hooks` instead";
  }
  if (plugins.some((use) => ("plugin" in use ? use.plugin : use).hooks !== undefined)) {
    return "the hooks of a plugin object cannot be passed to other threads; list its module under `plugins` instead";
  }
  if (clock !== undefined && clock !== systemClock) return "a custom clock cannot be passed to other threads";
  if (random !== undefined) return "a custom random number generator cannot be passed to other threads";
  return null;
}
