import fc from "fast-check";
import { type TopicFilter, topicMatches, type TopicName } from "../../../src/foundation/protocol/mod.ts";
import { fuzz, type FuzzBudget } from "../../../test/kit/fuzz-run.ts";
import { fillToAllow, parseTemplate } from "../../../src/security/authorization/pattern-template.ts";
import {
  coversFilter,
  matchesTopic,
  overlapsFilter,
  type TopicPattern,
} from "../../../src/security/authorization/topic-pattern.ts";

const level = fc.constantFrom("a", "b", "$x", "", "+");
const filter = fc
  .tuple(fc.array(level, { maxLength: 3 }), fc.boolean())
  .map(([levels, open]) => [...levels, ...(open ? ["#"] : [])].join("/"))
  .filter((text) => text !== "");

/** Every topic of up to four levels, built from the levels above and from one level that no pattern contains. */
const topics = [1, 2, 3, 4].flatMap((count) => listOf(count)).filter((topic) => topic !== "") as TopicName[];

function listOf(count: number): string[] {
  const levels = ["a", "b", "$x", "", "other"];
  if (count === 1) return levels;
  return listOf(count - 1).flatMap((rest) => levels.map((one) => `${rest}/${one}`));
}

/**
 * Compares patterns with the reference implementation of MQTT topic matching, over all short topics. `coversFilter`
 * must have no false positives (an allow rule would widen), and `overlapsFilter` no false negatives (a deny rule would
 * leak).
 */
export function run(budget: FuzzBudget): number {
  const property = fc.property(filter, filter, (ruleText, wantedText) => {
    const template = parseTemplate(ruleText, { names: true, strict: true, dollarToo: false });
    if (typeof template === "string") throw new Error(template);
    const pattern = fillToAllow(template, { clientId: "c", userName: null }) as TopicPattern;
    const rule = ruleText as TopicFilter;
    const wanted = wantedText as TopicFilter;
    let covered = true;
    let overlaps = false;
    for (const topic of topics) {
      const matched = topicMatches(rule, topic);
      if (matched !== matchesTopic(pattern, topic)) throw new Error(`${rule} and ${topic}: expected ${matched}`);
      if (!topicMatches(wanted, topic)) continue;
      covered &&= matched;
      overlaps ||= matched;
    }
    if (coversFilter(pattern, wanted) && !covered) throw new Error(`${rule} does not cover ${wanted}`);
    if (rule === wanted && !coversFilter(pattern, wanted)) throw new Error(`${rule} covers itself`);
    if (overlaps && !overlapsFilter(pattern, wanted)) throw new Error(`${rule} meets ${wanted}`);
  });
  return fuzz(property, budget);
}
