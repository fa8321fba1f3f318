import assert from "node:assert/strict";
import { it } from "node:test";
import { type StreamConfig, streamDefinition } from "../../foundation/config/mod.ts";
import type { Destination } from "../../storage/store/mod.ts";
import { driftingNodes, withAgreedLimits, withEditedLimits } from "./agreed-limits.ts";

const streamOf = (limits: Partial<StreamConfig>) => streamDefinition({ name: "s" }, { filter: "#", ...limits });

/** Starts nodes with these limits, and returns the limit and the drifting nodes after each start. */
function afterStarts(declaredBy: Destination["declaredBy"], ...starts: [string, number | null][]): string[] {
  let stored: Destination = { id: 1, definition: streamOf({ max_messages: 20 }), declaredBy };
  return starts.map(([node, max_messages]) => {
    const definition = withAgreedLimits(streamOf({ max_messages }), node, stored);
    stored = { id: 1, definition, declaredBy: [...new Set([...(stored.declaredBy ?? []), node])] };
    return [String(definition.messagesMax), ...driftingNodes(stored)].join(" ");
  });
}

it("a limit drops when the last node starts with it", () => {
  assert.deepEqual(afterStarts(["a", "b", "c"], ["a", 1], ["b", 1], ["c", 1]), ["20 a", "20 a b", "1"]);
});

it("a node that returns to the higher limit withdraws its lower limit", () => {
  assert.deepEqual(afterStarts(["a", "b"], ["a", 1], ["a", 20], ["b", 1]), ["20 a", "20", "20 b"]);
});

it("one node raises or removes a limit, and an older file does not undo that", () => {
  assert.deepEqual(afterStarts(["a", "b"], ["a", null], ["b", 20], ["b", null]), ["null b", "null b", "null"]);
});

it("a starting node never lowers a limit that was set through the API", () => {
  assert.deepEqual(afterStarts(null, ["a", 1], ["a", 1], ["a", 20]), ["20 a", "20 a", "20"]);
});

it("a reload of a drifting node lowers only the limits that were edited", () => {
  const stored: Destination = { id: 1, definition: streamOf({ max_messages: 20 }), declaredBy: ["a", "b"] };
  const drifting = { max_messages: 1, max_messages_per_topic: 1 };
  const afterReload = (edits: Partial<StreamConfig>): unknown[] => {
    const own = streamOf({ ...drifting, ...edits });
    const definition = withEditedLimits(withAgreedLimits(own, "a", stored), own, streamOf(drifting));
    return [definition.messagesMax, definition.bytesMax, "messagesPerTopicMax" in definition];
  };
  assert.deepEqual(afterReload({}), [20, null, false]);
  assert.deepEqual(afterReload({ max_bytes: 9 }), [20, 9, false]);
  assert.deepEqual(afterReload({ max_messages: 2 }), [2, null, false]);
});
