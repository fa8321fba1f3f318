// Maps slots to nodes. The mesh and the store see only a dense range of slots, with one shard in each.
import { AkasaError } from "../../../foundation/base/mod.ts";
import type { EtcdClient } from "../etcd/etcd-client.ts";
import { changeNodeList, type NodeList, nodesMax } from "./node-list.ts";

/**
 * Maximum number of slots in a cluster. A shard's number modulo this value is its slot. It is also the stride of the
 * 48-bit session and message numbers, so a larger value would exhaust those numbers sooner.
 */
export const slotsMax = 128;

/**
 * The index of each slot's home node, whose shard in that slot opens listeners. Null for a slot that its node has given
 * up. A storage node keeps the sessions of such a slot, until a node that needs another slot becomes its home.
 */
export type SlotHomes = readonly (number | null)[];

/** The number of shards that a node wants to run. */
export interface WantedShards {
  readonly count: number;
  /** True for `shards: auto`, which accepts fewer shards if slots are scarce. */
  readonly isAutomatic: boolean;
}

/** The homes in a node list. Until a node has run several shards, each slot is the index of its node. */
export function homesOf({ nodes, homes }: Pick<NodeList, "nodes" | "homes">): SlotHomes {
  return homes ?? nodes.map((_, index) => index);
}

/** A node's home slots, in ascending order. */
export function homeSlots(homes: SlotHomes, node: number): number[] {
  return homes.flatMap((home, slot) => (home === node ? [slot] : []));
}

/**
 * Returns the homes after a node has changed its number of slots. The node keeps its lowest slots, then reuses the
 * slots that have no home or belong to a removed node, and only then extends the range. The range never shrinks, so
 * every stored session stays in an existing slot.
 * @throws AkasaError `config_invalid` if the cluster has too few free slots for an explicit count
 */
export function resizeHomes(list: Pick<NodeList, "nodes" | "homes">, node: number, wanted: WantedShards): SlotHomes {
  const homes = [...homesOf(list)];
  const isInUse = (home: number | null): boolean =>
    home === node || (home !== null && list.nodes[home]?.hasLeft === false);
  const ofOthers = homes.filter((home) => home !== node && isInUse(home));
  // Reserve one slot for each node that could still be added.
  const available = slotsMax - ofOthers.length - (nodesMax - 1 - new Set(ofOthers).size);
  const members = list.nodes.filter(({ hasLeft }) => !hasLeft).length;
  const share = 1 + Math.floor((slotsMax - nodesMax) / members);
  const count = wanted.isAutomatic ? Math.min(wanted.count, share, available) : wanted.count;
  if (count > available) {
    const reason = `the other nodes use or reserve the rest of the cluster's ${slotsMax} slots`;
    throw new AkasaError("config_invalid", `shards: expected at most ${available}, got ${count}: ${reason}`);
  }
  const own = homeSlots(homes, node);
  for (const slot of own.slice(count)) homes[slot] = null;
  for (let missing = count - own.length; missing > 0; missing--) {
    const free = homes.findIndex((home) => !isInUse(home));
    homes[free < 0 ? homes.length : free] = node;
  }
  return homes;
}

/**
 * Gives a node one home slot for each of its shards. Call it while the node is registered but runs no shards.
 * @param known the node list as last read, which usually shows that nothing has to change
 * @returns false if the homes in `known` are unchanged
 * @throws AkasaError `config_invalid`; EtcdUnavailable, EtcdError
 */
export async function claimHomeSlots(
  client: EtcdClient,
  known: Pick<NodeList, "nodes" | "homes">,
  { index: node, shards: wanted }: { readonly index: number; readonly shards: WantedShards },
): Promise<boolean> {
  if (resizeHomes(known, node, wanted).join() === homesOf(known).join()) return false;
  await changeNodeList(client, (list) => {
    // A node that was just removed notices the removal when it next reads the list.
    if (list?.nodes[node]?.hasLeft !== false) return null;
    const homes = resizeHomes(list, node, wanted);
    return homes.join() === homesOf(list).join() ? null : { list: { ...list, homes } };
  });
  return true;
}
