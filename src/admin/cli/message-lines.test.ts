import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { readMessageLines } from "./message-lines.ts";

function propertiesIn(properties: unknown): unknown {
  const file = join(temporaryFolder("messages"), "messages.ndjson");
  writeFileSync(file, JSON.stringify({ topic: "a", properties }));
  return readMessageLines(file).next().value?.message.properties;
}

describe("a file with messages to try rules on", () => {
  it("has User Properties as expressions see them, or as pairs", () => {
    const expected = { contentType: "a", userProperties: [["site", "north"]] };
    assert.deepEqual(propertiesIn({ contentType: "a", userProperties: { site: "north" } }), expected);
    assert.deepEqual(propertiesIn(expected), expected);
  });

  for (const wrong of [5, { userProperties: 5 }, { userProperties: { site: 5 } }, { contentType: 5 }]) {
    it(`reports the line that has unknown properties: ${JSON.stringify(wrong)}`, () => {
      assert.throws(() => propertiesIn(wrong), {
        code: "usage",
        message: /line 1: properties: expected those of MQTT/,
      });
    });
  }
});
