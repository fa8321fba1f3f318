import assert from "node:assert/strict";
import { test } from "node:test";
import { Statistics } from "../session/mod.ts";
import { ConnectionLimiter } from "./connection-limiter.ts";

test("a client that leaves while the per-address limit is off does not count once it is back on", () => {
  const limits = { connectionsMax: 0, connectionsPerAddressMax: 1, connectsPerSecond: 0 };
  const limiter = new ConnectionLimiter(limits, new Statistics(), 0);
  assert.ok(limiter.enter("192.0.2.1"));
  assert.equal(limiter.enter("192.0.2.1"), false);
  limiter.renew({ ...limits, connectionsPerAddressMax: 0 }, 0);
  limiter.leave("");
  limiter.renew(limits, 0);
  assert.ok(limiter.enter("192.0.2.1"));
});
