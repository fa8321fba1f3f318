// Turns the topic index into the rows of a scrolled list: a partly expanded tree, or the results of a search.
import type { Steps } from "../../../foundation/base/mod.ts";
import { type Level, walk } from "./topic-index.ts";

/** A level and its indentation. */
export interface Row {
  readonly level: Level;
  readonly depth: number;
}

/** An expanded level. */
interface Branch {
  /** The number of rows below the level. */
  rows: number;
  /** The expanded children, in order. */
  readonly open: { readonly level: Level; readonly position: number }[];
}

/** The visible rows of a tree. The work depends on the number of expanded levels, not on the number of rows. */
export class ExpandedTree {
  readonly #top: Level;
  readonly #branches = new Map<Level, Branch>();

  /** @param expanded levels below a collapsed level have no effect */
  constructor(top: Level, expanded: readonly Level[]) {
    this.#top = top;
    this.#branches.set(top, { rows: top.children?.size ?? 0, open: [] });
    // Parents have shorter paths than their children.
    for (const level of expanded.toSorted((a, b) => a.path.length - b.path.length)) {
      const { parent, children } = level;
      const branch = parent === null ? undefined : this.#branches.get(parent);
      if (branch === undefined || children === null || this.#branches.has(level)) continue;
      branch.open.push({ level, position: parent?.children?.positionOf(level) ?? 0 });
      this.#branches.set(level, { rows: 0, open: [] });
      for (let each: Level | null = level; each !== null; each = each.parent) {
        const above = this.#branches.get(each);
        if (above !== undefined) above.rows += children.size;
      }
    }
    for (const { open } of this.#branches.values()) open.sort((a, b) => a.position - b.position);
  }

  get size(): number {
    return this.#rowsBelow(this.#top);
  }

  slice(offset: number, limit: number): Row[] {
    const rows: Row[] = [];
    // The depth of the recursion is limited by the number of expanded levels.
    const collect = (parent: Level, depth: number, start: number): void => {
      let skip = start;
      let position = 0;
      for (const { level, position: at } of this.#branches.get(parent)?.open ?? []) {
        const through = at - position + 1 + this.#rowsBelow(level);
        if (skip < through) {
          const before = Math.min(skip, at - position);
          position += before;
          skip -= before;
          break;
        }
        skip -= through;
        position = at + 1;
      }
      const isInside = this.#branches.get(parent)?.open.some((open) => open.position === position) === true;
      if (!isInside) [position, skip] = [position + skip, 0];
      for (const level of parent.children?.from(position) ?? []) {
        if (rows.length >= limit) return;
        if (skip === 0) rows.push({ level, depth });
        if (this.#branches.has(level)) collect(level, depth + 1, Math.max(0, skip - 1));
        skip = 0;
      }
    };
    collect(this.#top, 0, offset);
    return rows;
  }

  /** The index of a level's row, or -1 if the level is hidden. */
  indexOf(wanted: Level): number {
    let index = -1;
    for (let level = wanted; level !== this.#top;) {
      const { parent } = level;
      const branch = parent === null ? undefined : this.#branches.get(parent);
      if (parent === null || branch === undefined) return -1;
      const position = parent.children?.positionOf(level) ?? 0;
      index += position + 1;
      for (const open of branch.open) if (open.position < position) index += this.#rowsBelow(open.level);
      level = parent;
    }
    return index;
  }

  #rowsBelow(level: Level): number {
    return this.#branches.get(level)?.rows ?? 0;
  }
}

/** Conditions that a topic must all meet. */
export interface TopicSearch {
  /** A valid topic filter. */
  readonly filter?: string | undefined;
  /** A case-insensitive substring. */
  readonly text?: string | undefined;
  readonly retained?: boolean | undefined;
  /** True if `text` may also be in the payload of a recent or retained message. */
  readonly payloads?: boolean | undefined;
}

/**
 * Finds the matching topics, in tree order. The index must not change meanwhile.
 * @param inRetained the topics whose retained payload contains the text. The index has only its beginning.
 */
export function* searchTopics(root: Level, search: TopicSearch, inRetained?: ReadonlySet<string>): Steps<Level[]> {
  const { filter, text = "", retained = false, payloads = false } = search;
  const parts = filter?.split("/") ?? ["#"];
  const fixed = parts.at(-1) === "#" ? parts.length - 1 : parts.length;
  const wanted = text.toLowerCase();
  const found: Level[] = [];
  let depth = 0;
  const enters = ({ name, retained: count }: Level, at: number): boolean => {
    depth = at;
    const part = parts[Math.min(at, fixed)];
    if (retained && count === 0) return false;
    // [MQTT-4.7.2-1] A wildcard in the first level does not match topics that begin with '$'.
    if (part === "#" || part === "+") return at > 0 || filter === undefined || !name.startsWith("$");
    return part === name;
  };
  for (const level of walk(root, enters)) {
    const isMatch = level.isTopic && depth + 1 >= fixed && (!retained || level.retainedScan > 0);
    if (isMatch && (wanted === "" || level.path.toLowerCase().includes(wanted))) found.push(level);
    else if (isMatch && payloads) {
      const isInRetained = level.retainedScan > 0 && inRetained?.has(level.path) === true;
      if (isInRetained || (yield* historyContains(level, wanted))) found.push(level);
    }
    yield;
  }
  return found;
}

function* historyContains({ history }: Level, text: string): Steps<boolean> {
  for (const { sample } of history) {
    if (Buffer.from(sample.payload, "latin1").toString("utf8").toLowerCase().includes(text)) return true;
    yield;
  }
  return false;
}
