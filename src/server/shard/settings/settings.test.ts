import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { getHeapStatistics } from "node:v8";
import { heapCost } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { renewSettings } from "./live-config.ts";
import { settingsOf } from "./settings.ts";

const gigabyte = 1024 ** 3;

describe("the memory for queued and for retained messages", () => {
  it("is what the configuration says, whatever number that is", () => {
    for (const bytes of [2048, gigabyte, 2 ** 40]) {
      const { session, retained } = settingsOf(
        createConfig({ max_queued_bytes: bytes, max_retained_bytes: bytes }),
        10,
      );
      assert.deepEqual([session.queuedBytesOfAllMax, retained.bytesMax], [bytes, bytes]);
    }
    assert.equal(settingsOf(createConfig({ max_retained_bytes: 0 }), 10).retained.bytesMax, 0);
  });

  it("is what Node.js can hold if the configuration leaves it open", () => {
    const { session, retained, memory } = settingsOf(createConfig(), 10);
    assert.ok(memory.heapBytes <= getHeapStatistics().heap_size_limit);
    const third = memory.heapBytes / 3;
    for (const bytes of [session.queuedBytesOfAllMax, retained.bytesMax]) {
      assert.ok(bytes > 0 && bytes <= Math.min(gigabyte, third), `${bytes} bytes`);
    }
  });
});

it("there may be as many sessions as Node.js can hold, unless the configuration says how many", () => {
  const { connection, memory } = settingsOf(createConfig(), 10);
  const { sessionsMax } = connection;
  assert.ok(sessionsMax > 0 && sessionsMax <= Math.min(1e6, memory.heapBytes / heapCost.session));
  assert.equal(settingsOf(createConfig({ max_sessions: 5e6 }), 10).connection.sessionsMax, 5e6);
});

it("a reload brings the limits of queues also to clients that have not come back since the start", () => {
  const settings = settingsOf(createConfig(), 10);
  const limits = {
    max_in_mem_pending_messages: 7,
    max_in_db_pending_messages: 8,
    max_queued_bytes_per_session: 9000,
  };
  renewSettings(settings, createConfig(limits), 10);
  const { queuedMessagesMax, storedMessagesMax, queuedBytesMax } = settings.session;
  assert.deepEqual([queuedMessagesMax, storedMessagesMax, queuedBytesMax], [7, 8, 9000]);
});
