// Rejects paraphrases for which engineers have a standard term. Only unambiguous phrases are listed; STYLE.md has the
// general rules.
import assert from "node:assert/strict";
import { it } from "node:test";
import { isTestCode, sourceFiles } from "./tidy/source-tree.ts";

/** A pattern, and the term to write instead. */
const paraphrases: readonly (readonly [pattern: string, term: string])[] = [
  ["anew", "again, restart, recreate"],
  ["for good", "permanently"],
  ["mend(?:s|ed|ing)?", "fix"],
  ["shuts? (?:\\w+ )?out", "ban"],
  ["taken? (?:\\w+ )?for dead", "declared dead, evicted"],
  ["dearer", "more expensive"],
  ["nodes? that stores?", "storage node"],
  ["members? of etcd", "etcd member"],
  ["has to be safe", "durable"],
  ["whole numbers?", "integer"],
  ["somebody|whoever|everybody", "the caller, a client, an operator"],
  ["steer(?:s|ed|ing)?", "manage, control"],
  ["patiently", "with retries"],
];

/** The upgrade guide quotes old messages, and the coverage list quotes the names of tests. */
function quotesOldText(path: string): boolean {
  return path === "docs/guide/upgrading.md" || path.startsWith("test/");
}

const checked = sourceFiles().filter(
  ({ path }) =>
    (path.endsWith(".md") && !quotesOldText(path)) ||
    (/^(?:src|dashboard|demo|bin|native\/src)\//.test(path) && !isTestCode(path)),
);

for (const [pattern, term] of paraphrases) {
  it(`docs and source write "${term}" instead of /${pattern}/`, () => {
    const paraphrase = new RegExp(`\\b(?:${pattern})\\b`, "i");
    const found = checked.flatMap(({ path, text }) =>
      text.split("\n").flatMap((line, index) => (paraphrase.test(line) ? [`${path}:${index + 1}`] : [])),
    );
    assert.deepEqual(found, []);
  });
}
