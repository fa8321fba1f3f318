import { isTopicFilter } from "../protocol/mod.ts";
import type { Config } from "./config.ts";
import type { Problem } from "./problem.ts";

/** The durability levels that the configuration names. */
export function durabilityLevels({ durability }: Pick<Config, "durability">): readonly string[] {
  return typeof durability === "string" ? [durability] : durability.map(({ level }) => level);
}

/** Finds errors in a list of durability levels. */
export function durabilityProblems(config: Config): Problem[] {
  const { durability } = config;
  if (typeof durability === "string") return [];
  const problems: Problem[] = durability.flatMap(({ filter }, index) =>
    isTopicFilter(filter)
      ? []
      : [{ path: ["durability", String(index), "filter"], message: "expected a topic filter" }],
  );
  const levels = durabilityLevels(config);
  // Topics that match no filter would get `interval` too, although they default to `local`.
  const coversAll = durability.some(({ filter }) => filter === "#");
  if (levels.includes("interval") && (levels.includes("local") || !coversAll)) {
    const message =
      'expected only the levels interval and memory, and a last filter "#": the store has one flush policy';
    problems.push({ path: ["durability"], message });
  }
  return problems;
}
