import { HashedNumbers, type Logger, type Steps } from "../../foundation/base/mod.ts";
import type { RuleSet } from "./rule-set.ts";

/** The difference between two rule sets. */
export interface RuleDifference {
  /** Indexes in the new set. */
  readonly added: readonly number[];
  /** Indexes in the old set. */
  readonly removed: readonly number[];
  /** True if the remaining rules changed order, which matters because the first match decides. */
  readonly reordered: boolean;
}

/** Compares rules by content: a rule that only moved is neither added nor removed. */
export function* differenceOf(before: RuleSet, after: RuleSet): Steps<RuleDifference> {
  const { start, end } = yield* commonPart(before, after);
  // Insert in reverse, so that the first of several identical rules is found first and the last counts as removed.
  const unmatched = new HashedNumbers();
  for (let index = before.size - end - 1; index >= start; index--) {
    yield;
    unmatched.add(before.meaningOf(index), index);
  }
  const isKept = new Uint8Array(before.size);
  const added: number[] = [];
  let reordered = false;
  let last = -1;
  for (let index = start; index < after.size - end; index++) {
    yield;
    const meaning = after.meaningOf(index);
    const same = unmatched.take(meaning, (other) => before.meaningOf(other) === meaning);
    if (same === null) {
      added.push(index);
      continue;
    }
    isKept[same] = 1;
    reordered ||= same < last;
    last = same;
  }
  const removed: number[] = [];
  for (let index = start; index < before.size - end; index++) if (isKept[index] === 0) removed.push(index);
  return { added, removed, reordered };
}

/** Lengths of the common prefix and suffix. Most changes affect a few lines of a large file. */
function* commonPart(before: RuleSet, after: RuleSet): Steps<{ readonly start: number; readonly end: number }> {
  const sizeMin = Math.min(before.size, after.size);
  let start = 0;
  while (start < sizeMin && before.meaningOf(start) === after.meaningOf(start)) {
    yield;
    start++;
  }
  let end = 0;
  while (end < sizeMin - start && before.meaningOf(before.size - end - 1) === after.meaningOf(after.size - end - 1)) {
    yield;
    end++;
  }
  return { start, end };
}

/** Maximum number of changed rules that are logged individually. */
const loggedMax = 50;

/** Logs the changes of a reload before they take effect. */
export function* logDifference(
  before: RuleSet,
  after: RuleSet,
  { logger, file }: { readonly logger: Logger; readonly file: string },
): Steps<void> {
  const { added, removed, reordered } = yield* differenceOf(before, after);
  const logRules = (message: string, rules: RuleSet, indexes: readonly number[]): void => {
    for (const index of indexes.slice(0, loggedMax)) {
      const { number: line, text: rule } = rules.lineOf(index);
      logger.info(message, { file, line, rule });
    }
  };
  logRules("access rule removed", before, removed);
  logRules("access rule added", after, added);
  logger.info("access rules changed", { file, added: added.length, removed: removed.length, reordered });
}
