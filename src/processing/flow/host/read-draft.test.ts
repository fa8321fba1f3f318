import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { readDraft } from "./read-draft.ts";

it("a text is checked as the file of a flow if nothing can be written, as in many containers", () => {
  const directory = temporaryFolder("read-draft");
  process.env["TMPDIR"] = join(directory, "missing");
  const flow = { directory, name: "readings", definition: null };
  const { name, from } = readDraft(flow, "to: { topic: topic }\nfrom: [plant/#]\n");
  assert.deepEqual([name, from], ["readings", ["plant/#"]]);
  assert.throws(() => readDraft(flow, "to: { topic: topic }\nfrom: 7\n"), {
    message: /^readings\.yaml: line 2: from: /,
  });
});
