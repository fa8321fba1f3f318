import assert from "node:assert/strict";
import { it } from "node:test";
import { filterContains, remoteFilterMatches } from "./remote-filters.ts";

/** All sequences of one to three levels. */
function joined(levels: readonly string[]): string[] {
  const longer = (heads: readonly string[]): string[] => heads.flatMap((head) => levels.map((one) => `${head}/${one}`));
  return [...levels, ...longer(levels), ...longer(longer(levels))];
}

it("a filter contains another filter only if it matches all of that filter's topics", () => {
  const topics = joined(["a", "b", "", "$SYS"]).filter((topic) => topic !== "");
  const filters = joined(["a", "", "$SYS", "+", "#"]).filter((filter) => filter !== "" && !filter.includes("#/"));
  for (const narrow of filters) {
    const matched = topics.filter((topic) => remoteFilterMatches(narrow, topic));
    for (const wide of filters.filter((one) => filterContains(one, narrow))) {
      assert.ok(
        matched.every((topic) => remoteFilterMatches(wide, topic)),
        `${wide} and ${narrow}`,
      );
      assert.ok(wide === narrow || !filterContains(narrow, wide), `${wide} and ${narrow} contain each other`);
    }
  }
});

it("a wildcard filter contains the filters below it", () => {
  for (const narrow of ["a", "a/b", "a/+/#"]) assert.ok(filterContains("a/#", narrow), narrow);
});
