import { clientListeners, type Config, type PlainListenerConfig } from "../../foundation/config/mod.ts";
import type { BrokerListener } from "../shard/mod.ts";

/** Which listeners each shard of a broker opens. */
export interface ThreadListeners {
  /**
   * Returns the configuration of a shard.
   * @param shardIndex the shard's slot; 0 for the first shard and its replacements
   * @param open the listeners that are already open; empty when the first shard starts
   */
  of(shardIndex: number, config: Config, open: readonly BrokerListener[]): Config;
  /** Returns the broker's listeners after a shard has opened `opened`. */
  known(before: readonly BrokerListener[], opened: readonly BrokerListener[]): readonly BrokerListener[];
}

/** All shards listen on the same ports, and the kernel balances connections across them (SO_REUSEPORT). */
export const sharedPorts: ThreadListeners = {
  of(shardIndex, config, open) {
    return mapListeners(config, (name, settings) => {
      // Unix sockets cannot be shared this way, so only the first shard listens on them.
      if (isUnix(settings)) return shardIndex === 0 ? settings : null;
      // Use the address that the first shard bound, because the configured port may be 0.
      const bound = open.find((listener) => listener.name === name)?.address ?? settings.addr;
      // A listener on an interface has several addresses and reports only the first, so only its port is taken.
      const port = bound.slice(bound.lastIndexOf(":"));
      const addr = settings.interface === null ? bound : settings.addr.replace(/:\d+$/, port);
      return { ...settings, name, reuse_port: true, addr };
    });
  },
  known: (before, opened) => (before.length > 0 ? before : opened),
};

/** Each shard has ports of its own, so that a test can choose the shard that a client connects to. */
export const ownPorts: ThreadListeners = {
  of: (shardIndex, config) =>
    shardIndex === 0
      ? config
      : mapListeners(config, (name, settings) => (isUnix(settings) ? null : { ...settings, name })),
  known: (before, opened) => [...before, ...opened],
};

function isUnix(settings: PlainListenerConfig): boolean {
  return settings.addr.startsWith("unix:");
}

function mapListeners(
  config: Config,
  change: (name: string, settings: PlainListenerConfig) => PlainListenerConfig | null,
): Config {
  const listeners: Record<string, unknown> = { ...config.listeners, mqtt: [], mqtts: [], ws: [], wss: [] };
  for (const { kind, name, settings } of clientListeners(config.listeners)) {
    const changed = change(name, settings);
    if (changed !== null) (listeners[kind] as unknown[]).push(changed);
  }
  // The cast is safe: each listener keeps the keys of its kind, and only values were changed.
  return { ...config, listeners: listeners as unknown as Config["listeners"] };
}
