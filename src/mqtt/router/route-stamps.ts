import type { TopicFilter, TopicName } from "../../foundation/protocol/mod.ts";

const cellCount = 8192;
const cellMask = cellCount - 1;

/** The cell of filters with a wildcard in their first level, which affect every topic. */
const everyTopic = 0;
/** A cell that never changes, for topics without a prefix of the given length. */
const noTopic = 1;
const firstFree = 2;

/** Levels of the literal prefix that select a cell. */
const prefixLevelsMax = 3;

/** A topic with the cells that its cached route depends on. */
export interface StampedTopic {
  readonly cell1: number;
  readonly cell2: number;
  readonly cell3: number;
  readonly cellWhole: number;
}

/**
 * Detects outdated cached routes without a list of which topic depends on which filter.
 *
 * Each cell is a counter. Adding or removing a filter increments the cell of its literal prefix (up to three levels
 * before the first wildcard), or of the whole filter if it has no wildcard. A topic depends on five cells: the global
 * cell, the cells of its prefixes of one, two and three levels, and the cell of the whole topic. Counters only grow, so
 * the *sum* of the five is unchanged if and only if no counter has changed:
 *
 *     filter  dev/+/cmd    bumps  [dev]
 *     filter  dev/7/#      bumps  [dev/7]
 *     topic   dev/7/cmd    reads  [*] [dev] [dev/7] [dev/7/cmd] [=dev/7/cmd]
 *
 * So ten thousand devices that each subscribe below their own name do not invalidate each other's routes. If prefixes
 * share a cell by chance, a route is recomputed needlessly, but never wrong.
 */
export class RouteStamps {
  /** Incremented by every bump. While it is unchanged, no stamp needs to be recomputed. */
  age = 0;
  readonly #cells = new Float64Array(cellCount);

  /** The cell of the topic's first `levels` levels (1 to 3); {@link noTopic} if it has fewer. */
  prefixCell(topic: TopicName, levels: number): number {
    let seen = 0;
    for (let at = 0; at <= topic.length; at++) {
      if (at < topic.length && topic.charCodeAt(at) !== 0x2f) continue;
      seen++;
      if (seen === levels) return cell(topic, at, levels);
    }
    return noTopic;
  }

  /** The cell of the whole topic. */
  wholeCell(topic: TopicName): number {
    return cell(topic, topic.length, 0);
  }

  /** The topic's current stamp. */
  stamp(topic: StampedTopic): number {
    const all = this.#cells;
    return (
      (all[everyTopic] as number) +
      (all[topic.cell1] as number) +
      (all[topic.cell2] as number) +
      (all[topic.cell3] as number) +
      (all[topic.cellWhole] as number)
    );
  }

  /** A subscription to the filter was added, removed or changed. */
  bump(filter: TopicFilter): void {
    this.age++;
    const bumped = cellOfFilter(filter);
    this.#cells[bumped] = (this.#cells[bumped] as number) + 1;
  }
}

function cellOfFilter(filter: TopicFilter): number {
  let levels = 0;
  let prefixEnd = -1;
  for (let at = 0; at < filter.length; at++) {
    const code = filter.charCodeAt(at);
    if (code === 0x2b || code === 0x23) {
      return levels === 0 ? everyTopic : cell(filter, prefixEnd, Math.min(levels, prefixLevelsMax));
    }
    if (code === 0x2f) {
      levels++;
      if (levels <= prefixLevelsMax) prefixEnd = at;
    }
  }
  return cell(filter, filter.length, 0);
}

/** @param levels number of levels in `text[0..end)`, or 0 if that is a whole topic or filter */
function cell(text: string, end: number, levels: number): number {
  let value = 0x811c9dc5 ^ levels;
  for (let at = 0; at < end; at++) value = Math.imul(value ^ text.charCodeAt(at), 0x01000193);
  value ^= value >>> 15;
  return firstFree + ((value & cellMask) % (cellCount - firstFree));
}
