import type { TopicFilter, TopicName } from "../../foundation/protocol/mod.ts";
import { FilterTrie, type TrieNode } from "./filter-trie.ts";
import type { RemoteRoute } from "./route.ts";
import type { SharedGroup } from "./shared-group.ts";
import { type GroupMembers, type OwnShard, CrossShardGroup } from "./cross-shard-group.ts";

const endedGroupsMax = 256;

/** Receives the interest of this shard, to announce it to the others. */
export interface OwnInterest extends OwnShard {
  /** This shard has its first subscription to the filter. */
  announce(filter: TopicFilter): void;
  /** A persistent session of this shard subscribes to the filter. May be called repeatedly. */
  announcePersistent(filter: TopicFilter): void;
  /** This shard has no subscriptions to the filter any more. */
  withdraw(filter: TopicFilter): void;
}

/** Subscribers to one filter on other shards. */
interface RemoteNode extends TrieNode<RemoteNode> {
  /** Shards with direct subscriptions. */
  shards: readonly number[];
  /** The subset of `shards` with persistent subscribers. */
  persistent: readonly number[];
  groups: Map<string, CrossShardGroup> | null;
}

const noShards: readonly never[] = Object.freeze([]);

function makeRemoteNode(filter: TopicFilter, hash: number): RemoteNode {
  return { filter, hash, next: null, shards: noShards, persistent: noShards, groups: null };
}

function isUnwanted(node: RemoteNode): boolean {
  return node.shards.length === 0 && node.groups === null;
}

/** The subscriptions that other shards have announced. The router uses them for each new route. */
export class RemoteInterest {
  /** Announces the subscriptions of this shard. */
  readonly own: OwnInterest;
  readonly #bump: (filter: TopicFilter) => void;
  readonly #onGroupChanged: (group: CrossShardGroup) => void;
  readonly #trie = new FilterTrie<RemoteNode>(makeRemoteNode, isUnwanted);
  readonly #matched: RemoteNode[] = [];
  /** Shared groups by the number that this shard has given them. */
  readonly #groups = new Map<number, CrossShardGroup>();
  readonly #ended: CrossShardGroup[] = [];
  /** The filters of each other shard, for {@link forget}. */
  readonly #wants = new Map<number, Set<TopicFilter>>();
  #lastGroup = 0;
  /** Filter levels that the last {@link match} has visited. */
  visited = 0;

  /**
   * @param bump invalidates the router's cached routes that depend on a filter
   * @param onGroupChanged called after the members of a shared group have changed on another shard
   */
  constructor(own: OwnInterest, bump: (filter: TopicFilter) => void, onGroupChanged: (group: CrossShardGroup) => void) {
    this.#onGroupChanged = onGroupChanged;
    this.own = own;
    this.#bump = bump;
  }

  /** Another shard has its first subscription to the filter. */
  announced(shard: number, filter: TopicFilter): void {
    const wants = this.#wantsOf(shard);
    if (wants.has(filter)) return;
    wants.add(filter);
    const node = this.#trie.obtain(filter);
    node.shards = [...node.shards, shard].toSorted((left, right) => left - right);
    this.#bump(filter);
  }

  /** Another shard, which has announced the filter, has a persistent subscriber to it. */
  announcedPersistent(shard: number, filter: TopicFilter): void {
    if (!this.#wantsOf(shard).has(filter)) return;
    const node = this.#trie.obtain(filter);
    if (!node.persistent.includes(shard)) node.persistent = [...node.persistent, shard];
    this.#trie.release(node);
    this.#bump(filter);
  }

  /** Returns true if another shard has announced a persistent subscriber to the filter. */
  isPersistent(shard: number, filter: TopicFilter): boolean {
    const node = this.#trie.obtain(filter);
    const isPersistent = node.persistent.includes(shard);
    this.#trie.release(node);
    return isPersistent;
  }

  /** Removes another shard's interest in the filter. */
  withdrawn(shard: number, filter: TopicFilter): void {
    if (!this.#wantsOf(shard).delete(filter)) return;
    const node = this.#trie.obtain(filter);
    node.shards = node.shards.filter((each) => each !== shard);
    node.persistent = node.persistent.filter((each) => each !== shard);
    this.#trie.release(node);
    this.#bump(filter);
  }

  /** Another shard has announced its members of a shared group; without any, it leaves the group. */
  placed(shard: number, target: { filter: TopicFilter; shareName: string }, members: GroupMembers): void {
    const group = this.#obtain(target);
    if (group.place(shard, members)) this.#bump(target.filter);
    this.#release(group);
    this.#onGroupChanged(group);
  }

  /** A shard is gone, with all of its subscriptions. */
  forget(shard: number): void {
    for (const filter of this.#wantsOf(shard)) this.withdrawn(shard, filter);
    this.#wants.delete(shard);
    for (const group of this.#groups.values()) {
      if (group.place(shard, null)) this.#bump(group.filter);
      this.#release(group);
      this.#onGroupChanged(group);
    }
  }

  /**
   * A shard has crashed and will be replaced. The subscriptions of its persistent sessions remain, and its members of
   * shared groups count as offline.
   */
  pause(shard: number): void {
    for (const filter of this.#wantsOf(shard)) if (!this.isPersistent(shard, filter)) this.withdrawn(shard, filter);
    for (const group of this.#groups.values()) {
      group.pause(shard);
      this.#onGroupChanged(group);
    }
  }

  /** The shared group with this name; null if no shard has members. */
  named(filter: TopicFilter, shareName: string): CrossShardGroup | null {
    const node = this.#trie.obtain(filter);
    const group = node.groups?.get(shareName) ?? null;
    this.#trie.release(node);
    return group;
  }

  /** The shared group to which this shard has given the number; null if no shard has members. */
  group(id: number): CrossShardGroup | null {
    return this.#groups.get(id) ?? null;
  }

  /** All shared groups, with members on any shard. */
  groups(): Iterable<CrossShardGroup> {
    return this.#groups.values();
  }

  /** This shard gets its first member of a shared group. */
  joinGroup(local: SharedGroup): void {
    const group = this.#obtain(local);
    group.local = local;
    local.crossShard = group;
  }

  /** This shard has lost its last member of a shared group. */
  leaveGroup(group: CrossShardGroup): void {
    group.local = null;
    this.#release(group);
  }

  /** Called when the handoff of a {@link CrossShardGroup.leaving} member has finished. */
  hasLeft(group: CrossShardGroup): void {
    group.leaving--;
    group.ownChanged();
    this.#release(group);
    this.#onGroupChanged(group);
  }

  /** The part of a topic's route that involves other shards; null if there is none. */
  match(topic: TopicName): RemoteRoute | null {
    const matched = this.#matched;
    matched.length = 0;
    this.visited = this.#trie.match(topic, matched);
    let shards: readonly number[] = [];
    const persistent = new Set<number>();
    const groups: CrossShardGroup[] = [];
    for (const node of matched) {
      if (shards.length === 0) shards = node.shards;
      else if (node.shards.length > 0) shards = [...new Set([...shards, ...node.shards])];
      for (const shard of node.persistent) persistent.add(shard);
      for (const group of node.groups?.values() ?? []) if (group.places.length > 0) groups.push(group);
    }
    if (shards.length === 0 && groups.length === 0) return null;
    const passing = persistent.size === 0 ? shards : shards.filter((shard) => !persistent.has(shard));
    return { shards, persistent: [...persistent], passing, groups };
  }

  #wantsOf(shard: number): Set<TopicFilter> {
    let wants = this.#wants.get(shard);
    if (wants === undefined) {
      wants = new Set();
      this.#wants.set(shard, wants);
    }
    return wants;
  }

  #obtain(target: { readonly filter: TopicFilter; readonly shareName: string }): CrossShardGroup {
    const node = this.#trie.obtain(target.filter);
    node.groups ??= new Map();
    let group = node.groups.get(target.shareName);
    if (group === undefined) {
      group = new CrossShardGroup(target, ++this.#lastGroup, this.own);
      node.groups.set(target.shareName, group);
      this.#groups.set(group.id, group);
    }
    return group;
  }

  /** Like {@link group}, but also finds a group that has just ended, for the jobs that were in transit. */
  recentGroup(id: number): CrossShardGroup | null {
    return this.group(id) ?? this.#ended.findLast((each) => each.id === id) ?? null;
  }

  #release(group: CrossShardGroup): void {
    if (!group.isEmpty) return;
    const node = this.#trie.obtain(group.filter);
    node.groups?.delete(group.shareName);
    if (node.groups?.size === 0) node.groups = null;
    this.#groups.delete(group.id);
    if (this.#ended.push(group) > endedGroupsMax) this.#ended.shift();
    this.#trie.release(node);
  }
}
