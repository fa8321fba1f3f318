import { sharedPorts, type ThreadListeners } from "../../threads/mod.ts";

/**
 * The shards in a node's home slots share the node's ports. Shards that hold other slots open no listeners.
 * @param homeSlots returns the node's home slots, in ascending order
 */
export function homeSlotListeners(homeSlots: () => readonly number[]): ThreadListeners {
  return {
    of: (slot, config, open) => {
      const position = homeSlots().indexOf(slot);
      if (position >= 0) return sharedPorts.of(position, config, open);
      return { ...config, listeners: { ...config.listeners, mqtt: null, mqtts: null, ws: null, wss: null } };
    },
    // The shard with the Unix sockets starts late if its slot is the last to fail back.
    known: (before, opened) => [
      ...before,
      ...opened.filter(({ name }) => !before.some((known) => known.name === name)),
    ],
  };
}
