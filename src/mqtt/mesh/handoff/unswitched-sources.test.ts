import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageSource } from "../routing/message-source.ts";
import { ReorderBuffer } from "../routing/reorder-buffer.ts";
import { UnswitchedSources } from "./unswitched-sources.ts";

test("the confirmation of an aborted handoff does not count for the claim's next attempt", () => {
  const [sources, buffer, source] = [new UnswitchedSources(), new ReorderBuffer(), new MessageSource(1)];
  const claim = { clientId: "device", timestamp: 5 };
  buffer.add({ after: 1, publisherId: "publisher", bytes: 1, run: () => {} });
  sources.add(1, claim);
  sources.switched(1, claim, buffer);
  sources.abort(claim);
  sources.add(1, claim);
  buffer.deliveredUpTo(1);
  assert.equal(sources.excludes(source, "device"), true);
  sources.switched(1, claim, buffer);
  assert.equal(sources.excludes(source, "device"), false);
});
