import type { TopicFilter, TopicName } from "../../foundation/protocol/mod.ts";
import { FilterTrie, type TrieNode } from "../router/mod.ts";

interface Group<Member> extends TrieNode<Group<Member>> {
  readonly members: Set<Member>;
}

/** Readers or workers by the filter that narrows their messages. The filter null matches every topic. */
export class FilterGroups<Member> {
  readonly #unfiltered = new Set<Member>();
  readonly #groups = new Map<TopicFilter, Group<Member>>();
  readonly #trie = new FilterTrie<Group<Member>>(
    (filter, hash) => ({ filter, hash, next: null, members: new Set() }),
    ({ members }) => members.size === 0,
  );

  add(filter: TopicFilter | null, member: Member): void {
    if (filter === null) return void this.#unfiltered.add(member);
    const group = this.#trie.obtain(filter);
    group.members.add(member);
    this.#groups.set(filter, group);
  }

  delete(filter: TopicFilter | null, member: Member): void {
    if (filter === null) return void this.#unfiltered.delete(member);
    const group = this.#groups.get(filter);
    if (group?.members.delete(member) !== true || group.members.size > 0) return;
    this.#groups.delete(filter);
    this.#trie.release(group);
  }

  /** Returns the members that have exactly this filter. */
  membersOf(filter: TopicFilter | null): Iterable<Member> {
    return filter === null ? this.#unfiltered : (this.#groups.get(filter)?.members ?? []);
  }

  matching(topic: TopicName): Member[] {
    const found = [...this.#unfiltered];
    const groups: Group<Member>[] = [];
    if (this.#groups.size > 0) this.#trie.match(topic, groups);
    for (const { members } of groups) for (const member of members) found.push(member);
    return found;
  }

  /** Returns the distinct filters; null if there are more than `limit`, or if a member has no filter. */
  filters(limit: number): TopicFilter[] | null {
    return this.#unfiltered.size > 0 || this.#groups.size > limit ? null : [...this.#groups.keys()];
  }
}
