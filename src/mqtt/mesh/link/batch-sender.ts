import type { Timer } from "../../../foundation/base/mod.ts";
import { Bundle } from "./bundle.ts";
import { partsOf } from "./bundle-format.ts";
import { Link } from "./link.ts";
import { SpareBatches } from "./spare-batches.ts";
import type { Mesh } from "../mesh.ts";

/** Larger batches are sent before the turn ends. */
const batchBytesMax = 1024 * 1024;

/** Creates links, and passes their batches to the carrier: bundled if the other node runs several shards. */
export class BatchSender {
  readonly spare: SpareBatches = new SpareBatches();
  readonly #mesh: Mesh;
  /** Starts a turn that sends the coalesced batches; null if no batch is being held back. */
  #coalescing: Timer | null = null;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  /** Creates the link to a shard that has joined. */
  open(shard: number): Link {
    const { carrier, links, loop } = this.#mesh;
    const node = carrier.nodeOf(shard);
    const sibling = [...links.values()].find((other) => other.bundle?.node === node);
    const bundle = node === null ? null : (sibling?.bundle ?? new Bundle(node));
    const link = new Link(shard, {
      isRemote: carrier.isRemote(shard),
      bundle,
      state: carrier.stateOf?.(shard) ?? null,
      spare: this.spare,
      onBegun: () => loop.wake(),
    });
    bundle?.links.add(link);
    return link;
  }

  /** Sends the batches of this turn, except for those that wait for more messages. */
  endTurn(): void {
    const { links, loop } = this.#mesh;
    for (const link of links.values()) {
      if (!link.begun || link.isDeferred) continue;
      if (!link.waits(loop.now())) this.send(link);
      else if (this.#coalescing === null) this.#coalescing = loop.after(1, this.#endCoalescing);
    }
  }

  readonly #endCoalescing = (): void => {
    this.#coalescing = null;
    this.#mesh.loop.wake();
  };

  sendAll(): void {
    for (const link of this.#mesh.links.values()) if (link.begun) this.send(link);
  }

  /** Sends the link's batch now if it has grown large. */
  sendIfLarge(link: Link): void {
    if (link.size <= batchBytesMax) return;
    this.send(link);
    this.#mesh.pacing.update();
  }

  /** Sends the link's batch, together with the batches for the other shards of the same node. */
  send(link: Link): void {
    const { carrier, links, meshClock, backPressure, loop } = this.#mesh;
    const { bundle } = link;
    if (bundle === null || !bundle.isInUse) {
      carrier.send(link.shard, link.take(meshClock.latest, loop.now()));
      backPressure.sent(link);
      return;
    }
    const bytes = bundle.take(meshClock.latest, loop.now());
    const parts = partsOf(bytes);
    carrier.sendBundle(bundle.node, bytes, parts);
    for (const { shard } of parts) backPressure.sent(links.get(shard) as Link);
  }
}
