import type { BatchWriter } from "../link/batch-writer.ts";
import type { Link } from "../link/link.ts";
import type { Record } from "../link/record.ts";
import type { DurableForwarding } from "../routing/durable-forwarding.ts";

/** Identifies a claim on all shards. */
export interface ClaimName {
  readonly clientId: string;
  /** See `ClaimClock`. */
  readonly timestamp: number;
}

/** Dependencies of {@link Peers}. */
export interface PeersDependencies {
  readonly shard: number;
  readonly links: ReadonlyMap<number, Link>;
  /** Other shards that have restored their slots. */
  readonly restored: ReadonlySet<number>;
  readonly forwarding: DurableForwarding | null;
}

/** The other shards and slots, as the handoff protocol sees them. Without a store, each shard is its own slot. */
export class Peers {
  readonly #dependencies: PeersDependencies;

  constructor(dependencies: PeersDependencies) {
    this.#dependencies = dependencies;
  }

  slotOf(shard: number): number {
    return this.#dependencies.forwarding?.shardIndexOf(shard) ?? shard;
  }

  /** Returns all other slots, including slots whose shard has crashed. */
  slots(): Set<number> {
    const { links, forwarding, shard } = this.#dependencies;
    const slots = new Set<number>();
    for (let slot = 0; slot < (forwarding?.indexCount ?? 0); slot++) slots.add(slot);
    for (const other of links.keys()) slots.add(this.slotOf(other));
    slots.delete(this.slotOf(shard));
    return slots;
  }

  /** Returns the other shards that know their sessions. */
  ready(): Iterable<number> {
    const { links, forwarding, restored } = this.#dependencies;
    return forwarding === null ? links.keys() : restored;
  }

  /** Begins a record about a claim. Returns null if the shard has ended. */
  send(shard: number, record: Record, { clientId, timestamp }: ClaimName): BatchWriter | null {
    const writer = this.#dependencies.links.get(shard)?.begin(record) ?? null;
    writer?.text(clientId);
    writer?.number(timestamp);
    return writer;
  }
}
