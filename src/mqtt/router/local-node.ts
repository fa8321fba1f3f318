import type { TrieNode } from "./filter-trie.ts";
import type { SharedGroup } from "./shared-group.ts";
import type { Subscription } from "./subscription.ts";
import type { TopicFilter } from "../../foundation/protocol/mod.ts";

const none: readonly never[] = Object.freeze([]);

/** Subscribers to one filter on this shard. Most filters of a large broker have a single one, which needs no list. */
export interface LocalNode extends TrieNode<LocalNode> {
  /** Shared groups by ShareName; null if there are none. */
  shared: Map<string, SharedGroup> | null;
  /** The only direct (non-shared) subscription; null if there are none or several. */
  one: Subscription | null;
  /** All direct subscriptions if there are several, in no particular order; else null. */
  several: Subscription[] | null;
}

/** A node without subscribers. A literal for the reason that `makeSubscription` gives. */
export function makeLocalNode(filter: TopicFilter, hash: number): LocalNode {
  return { filter, hash, next: null, shared: null, one: null, several: null };
}

/** True if the filter has no subscribers left. */
export function isUnwanted(node: LocalNode): boolean {
  return !hasDirect(node) && node.shared === null;
}

/** True if there are direct subscriptions. */
export function hasDirect(node: LocalNode): boolean {
  return node.one !== null || node.several !== null;
}

/** All direct subscriptions. May be the node's own list, so it is valid only until the next change. */
export function directOf(node: LocalNode): readonly Subscription[] {
  if (node.several !== null) return node.several;
  return node.one === null ? none : [node.one];
}

/** Adds a direct subscription. */
export function addDirect(node: LocalNode, subscription: Subscription): void {
  if (node.several !== null) {
    subscription.index = node.several.length;
    node.several.push(subscription);
  } else if (node.one !== null) {
    subscription.index = 1;
    node.several = [node.one, subscription];
    node.one = null;
  } else {
    subscription.index = 0;
    node.one = subscription;
  }
}

/** Removes a direct subscription that the node has. */
export function removeDirect(node: LocalNode, subscription: Subscription): void {
  const { index } = subscription;
  const { several } = node;
  subscription.index = -1;
  if (several === null) {
    node.one = null;
    return;
  }
  const last = several.pop() as Subscription;
  if (last !== subscription) {
    several[index] = last;
    last.index = index;
  }
  if (several.length > 1) return;
  node.one = several[0] as Subscription;
  node.several = null;
}
