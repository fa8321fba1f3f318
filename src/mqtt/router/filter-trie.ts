import {
  addChild,
  type Branch,
  hashOf,
  isLeaf,
  type Linked,
  LinkedTable,
  ownText,
  removeChild,
} from "../../foundation/base/mod.ts";
import { hasWildcard, type TopicFilter, type TopicName } from "../../foundation/protocol/mod.ts";

/** The value that a {@link FilterTrie} stores for a filter. */
export interface TrieNode<Node> extends Linked<Node> {
  readonly filter: TopicFilter;
}

/** One level that filters with a wildcard have in common. */
interface Level<Node> extends Linked<Level<Node>>, Branch<Level<Node>, LinkedTable<Level<Node>>> {
  readonly name: string;
  /** The `+` child. It and `rest` are checked for every topic that reaches this level, so they are plain fields. */
  any: Level<Node> | null;
  /** The node of the filter that ends with `#` after this level, or null. */
  rest: Node | null;
  /** The node of the filter that ends at this level; null if none does. */
  node: Node | null;
}

/** Memory that a level takes. */
const levelBytes = 100;

/** V8 uses two bytes per character if a string has any character outside Latin-1. */
const characterBytes = 2;

/** Returns the memory of one filter: its string and, if it has wildcards, its levels, ignoring any sharing. */
export function filterBytes(filter: TopicFilter): number {
  const text = filter.length * characterBytes;
  if (!hasWildcard(filter)) return text;
  let levels = 1;
  for (let at = 0; at < filter.length; at++) if (filter.charCodeAt(at) === 0x2f) levels++;
  return text + levels * levelBytes;
}

function makeLevel<Node>(name: string, hash: number): Level<Node> {
  return { name, hash, next: null, one: null, several: null, any: null, rest: null, node: null };
}

function childOf<Node>({ one, several }: Level<Node>, name: string, hash: number): Level<Node> | null {
  if (several !== null) return several.get(name, hash);
  return one !== null && one.hash === hash && one.name === name ? one : null;
}

function makeTable<Node>(): LinkedTable<Level<Node>> {
  return new LinkedTable<Level<Node>>(nameOf);
}

/** Returns true if no filter continues below the level. */
function isLast<Node>(level: Level<Node>): boolean {
  return isLeaf(level) && level.any === null && level.rest === null;
}

function nameOf(level: { readonly name: string }): string {
  return level.name;
}

function filterOf(node: { readonly filter: string }): string {
  return node.filter;
}

/** A topic's levels, and `hashOf` each. */
interface SplitTopic {
  readonly parts: readonly string[];
  readonly hashes: readonly number[];
}

/**
 * Finds all topic filters that match a topic.
 *
 * Filters without wildcards are in a flat hash table, which needs one lookup and no per-level nodes. Filters with
 * wildcards form a trie, in which `+` is a sibling of the named levels and `#` is a field of its parent:
 *
 *     a/+/c   a/#       root - a (rest: a/#) - "+" - c
 */
export class FilterTrie<Node extends TrieNode<Node>> {
  readonly #exact = new LinkedTable<Node>(filterOf);
  readonly #root = makeLevel<Node>("", 0);
  readonly #make: (filter: TopicFilter, hash: number) => Node;
  readonly #isUnwanted: (node: Node) => boolean;
  #bytes = 0;
  /** Levels that {@link match} still has to visit, and their depths. Reused; empty between calls. */
  readonly #later: Level<Node>[] = [];
  readonly #laterDepths: number[] = [];

  /**
   * @param make creates the node of a filter; `hash` is `hashOf(filter)`
   * @param isUnwanted true if the node's filter has no subscribers left
   */
  constructor(make: (filter: TopicFilter, hash: number) => Node, isUnwanted: (node: Node) => boolean) {
    this.#make = make;
    this.#isUnwanted = isUnwanted;
  }

  /** Memory that all filters take: {@link filterBytes}, where levels that filters have in common count once. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The filter's node, created if necessary. */
  obtain(filter: TopicFilter): Node {
    const hash = hashOf(filter);
    if (!hasWildcard(filter)) {
      let node = this.#exact.get(filter, hash);
      if (node === null) {
        node = this.#makeNode(filter, hash);
        this.#exact.add(node);
      }
      return node;
    }
    let level = this.#root;
    for (const part of filter.split("/")) {
      // [MQTT-4.7.1-1] `#` is always the last level.
      if (part === "#") return (level.rest ??= this.#makeNode(filter, hash));
      const partHash = hashOf(part);
      let child = part === "+" ? level.any : childOf(level, part, partHash);
      if (child === null) {
        child = makeLevel(ownText(part, filter), partHash);
        this.#bytes += levelBytes;
        if (part === "+") level.any = child;
        else addChild(level, child, makeTable<Node>);
      }
      level = child;
    }
    level.node ??= this.#makeNode(filter, hash);
    return level.node;
  }

  #makeNode(filter: TopicFilter, hash: number): Node {
    this.#bytes += filter.length * characterBytes;
    return this.#make(filter, hash);
  }

  /** Removes the filter if it has no subscribers left, with the levels that only it used. */
  release(node: Node): void {
    if (!this.#isUnwanted(node)) return;
    const filter = node.filter;
    if (!hasWildcard(filter)) {
      if (this.#exact.delete(node)) this.#bytes -= filter.length * characterBytes;
      return;
    }
    const path: Level<Node>[] = [this.#root];
    for (const part of filter.split("/")) {
      const last = path.at(-1) as Level<Node>;
      if (part === "#") break;
      const child = part === "+" ? last.any : childOf(last, part, hashOf(part));
      if (child === null) return;
      path.push(child);
    }
    const end = path.at(-1) as Level<Node>;
    if (end.rest === node) end.rest = null;
    else end.node = null;
    this.#bytes -= filter.length * characterBytes;
    for (let depth = path.length - 1; depth > 0; depth--) {
      const level = path[depth] as Level<Node>;
      if (level.node !== null || !isLast(level)) break;
      const parent = path[depth - 1] as Level<Node>;
      if (parent.any === level) parent.any = null;
      else removeChild(parent, level);
      this.#bytes -= levelBytes;
    }
  }

  /**
   * Adds to `into` the node of every filter that matches the topic.
   * @returns the number of levels visited: up to millions if many filters with `+` overlap
   */
  match(topic: TopicName, into: Node[]): number {
    const exact = this.#exact.get(topic, hashOf(topic));
    if (exact !== null) into.push(exact);
    if (isLast(this.#root)) return 0;
    const parts = topic.split("/");
    const hashes = parts.map(hashOf);
    // [MQTT-4.7.2-1] A wildcard in the first level does not match topics that begin with '$'.
    if (topic.startsWith("$")) {
      const child = childOf(this.#root, parts[0] as string, hashes[0] as number);
      return child === null ? 0 : this.#matchBelow(child, { parts, hashes }, 1, into);
    }
    return this.#matchBelow(this.#root, { parts, hashes }, 0, into);
  }

  /**
   * Continues at `start`, which matches the first `depth` parts of the topic. Follows the levels named like the parts,
   * and puts each `+` beside them on a stack for later. Recursion could overflow the call stack, because a topic may
   * have 65,535 levels.
   */
  #matchBelow(start: Level<Node>, { parts, hashes }: SplitTopic, depth: number, into: Node[]): number {
    let visited = 0;
    let next: Level<Node> | undefined = start;
    for (; next !== undefined; next = this.#later.pop(), depth = this.#laterDepths.pop() ?? 0) {
      for (let level: Level<Node> | null = next; level !== null; depth++) {
        visited++;
        if (depth === parts.length && level.node !== null) into.push(level.node);
        // Section 4.7.1.2: '#' also matches its parent level.
        if (level.rest !== null) into.push(level.rest);
        if (depth === parts.length) break;
        if (level.any !== null) {
          this.#later.push(level.any);
          this.#laterDepths.push(depth + 1);
        }
        level = childOf(level, parts[depth] as string, hashes[depth] as number);
      }
    }
    return visited;
  }
}
