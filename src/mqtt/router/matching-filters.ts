import type { FilterTarget } from "../../foundation/protocol/mod.ts";
import { directOf, hasDirect, type LocalNode } from "./local-node.ts";
import type { Subscription } from "./subscription.ts";

/** A shard's filters that match a topic, with their subscriptions. Valid until subscriptions change. */
export class MatchingFilters {
  /** One entry for each filter with direct subscriptions, and one for each shared group. */
  readonly targets: readonly FilterTarget[];
  readonly #nodes: ReadonlySet<LocalNode>;

  constructor(nodes: readonly LocalNode[]) {
    this.#nodes = new Set(nodes);
    this.targets = nodes.flatMap((node) => [
      ...(hasDirect(node) ? [{ filter: node.filter, shareName: null }] : []),
      ...Array.from(node.shared?.keys() ?? [], (shareName) => ({ filter: node.filter, shareName })),
    ]);
  }

  /** Number of subscriptions to the matching filters. */
  get subscriptionCount(): number {
    let count = 0;
    for (const node of this.#nodes) {
      count += directOf(node).length;
      for (const group of node.shared?.values() ?? []) count += group.size;
    }
    return count;
  }

  /** Iterates over the subscriptions to the matching filters, in no particular order. */
  *subscriptions(): Generator<Subscription> {
    for (const node of this.#nodes) {
      yield* directOf(node);
      for (const group of node.shared?.values() ?? []) yield* group.members;
    }
  }

  /** Returns true if the subscription's filter matches. */
  includes({ node }: Subscription): boolean {
    return this.#nodes.has(node as LocalNode);
  }
}
