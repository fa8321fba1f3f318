import type { BatchWriter } from "../link/batch-writer.ts";
import type { Record } from "../link/record.ts";
import type { Mesh } from "../mesh.ts";

/** Identifies a claim on all shards. */
export interface ClaimName {
  readonly clientId: string;
  /** See `ClaimClock`. */
  readonly timestamp: number;
}

/** The other shards and slots, as the handoff protocol sees them. Without a store, each shard is its own slot. */
export class Peers {
  readonly #mesh: Mesh;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  slotOf(shard: number): number {
    return this.#mesh.forwarding?.shardIndexOf(shard) ?? shard;
  }

  /** Returns all other slots, including slots whose shard has crashed. */
  slots(): Set<number> {
    const { links, forwarding, shard } = this.#mesh;
    const slots = new Set<number>();
    for (let slot = 0; slot < (forwarding?.indexCount ?? 0); slot++) slots.add(slot);
    for (const other of links.keys()) slots.add(this.slotOf(other));
    slots.delete(this.slotOf(shard));
    return slots;
  }

  /** Returns the other shards that know their sessions. */
  ready(): Iterable<number> {
    const { links, forwarding, restored } = this.#mesh;
    return forwarding === null ? links.keys() : restored;
  }

  /** Begins a record about a claim. Returns null if the shard has ended. */
  send(shard: number, record: Record, { clientId, timestamp }: ClaimName): BatchWriter | null {
    const writer = this.#mesh.links.get(shard)?.begin(record) ?? null;
    writer?.text(clientId);
    writer?.number(timestamp);
    return writer;
  }
}
