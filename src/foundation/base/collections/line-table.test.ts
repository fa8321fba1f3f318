import assert from "node:assert/strict";
import { test } from "node:test";
import { LineTable } from "./line-table.ts";
import { linesOf, type TextLine } from "../files/text-file.ts";

for (const end of ["\n", "\r\n", "\r"]) {
  test(`lines that end with ${JSON.stringify(end)} are read again as they were, with the line above that they belong to`, () => {
    const text = ["user ann", "  topic a ", "# x", "topic b"].join(end);
    const table = new LineTable(text);
    let heading: TextLine | null = null;
    for (const line of linesOf(text, "file")) {
      if (line.text === "") continue;
      table.add(line, heading);
      heading ??= line;
    }
    const lines = [0, 1, 2].map((place) => [table.numberOf(place), table.textOf(place), table.headingOf(place)]);
    assert.deepEqual(lines, [
      [1, "user ann", null],
      [2, "topic a", "user ann"],
      [4, "topic b", "user ann"],
    ]);
    assert.equal(table.size, 3);
  });
}
