import type { Loop } from "../../../foundation/base/mod.ts";
import type { MeshClock } from "../mesh-clock.ts";
import type { BackPressure } from "./back-pressure.ts";
import { Bundle } from "./bundle.ts";
import { partsOf } from "./bundle-format.ts";
import type { Carrier } from "./carrier.ts";
import { Link } from "./link.ts";
import { SpareBatches } from "./spare-batches.ts";

/** Dependencies of a {@link BatchSender}. */
export interface BatchSenderDependencies {
  readonly carrier: Carrier;
  readonly links: ReadonlyMap<number, Link>;
  readonly clock: MeshClock;
  readonly backPressure: BackPressure;
  readonly loop: Loop;
}

/** Creates links, and passes their batches to the carrier: bundled if the other node runs several shards. */
export class BatchSender {
  readonly spare: SpareBatches = new SpareBatches();
  readonly #dependencies: BatchSenderDependencies;
  /** By node index. */
  readonly #bundles = new Map<number, Bundle>();

  constructor(dependencies: BatchSenderDependencies) {
    this.#dependencies = dependencies;
  }

  /** Creates the link to a shard that has joined. */
  open(shard: number): Link {
    const { carrier, loop } = this.#dependencies;
    const node = carrier.nodeOf(shard);
    const bundle = node === null ? null : (this.#bundles.get(node) ?? new Bundle(node));
    const link = new Link(shard, {
      isRemote: carrier.isRemote(shard),
      bundle,
      state: carrier.stateOf?.(shard) ?? null,
      spare: this.spare,
      onBegun: () => loop.wake(),
    });
    if (bundle !== null) this.#bundles.set(bundle.node, bundle);
    bundle?.links.add(link);
    return link;
  }

  /** Call when a link's shard has ended. */
  close(link: Link): void {
    const { bundle } = link;
    bundle?.links.delete(link);
    if (bundle?.links.size === 0) this.#bundles.delete(bundle.node);
  }

  /** Sends the link's batch, together with the batches for the other shards of the same node. */
  send(link: Link): void {
    const { carrier, links, clock, backPressure, loop } = this.#dependencies;
    const { bundle } = link;
    if (bundle === null || !bundle.isInUse) {
      const batch = link.take(clock.latest, loop.now());
      const bytes = batch.length;
      carrier.send(link.shard, batch);
      backPressure.sent(link, bytes);
      return;
    }
    const bytes = bundle.take(clock.latest, loop.now());
    const parts = partsOf(bytes);
    carrier.sendBundle(bundle.node, bytes, parts);
    for (const { shard, size } of parts) backPressure.sent(links.get(shard) as Link, size);
  }
}
