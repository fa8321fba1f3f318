import assert from "node:assert/strict";
import { test } from "node:test";
import { TlsSessionCache } from "./tls-session-cache.ts";

test("the session cache evicts its oldest sessions by their size", () => {
  const cache = new TlsSessionCache();
  const ids = Array.from({ length: 100 }, (_, index) => Buffer.alloc(32, 100 + index));
  for (const id of ids) cache.add(id, Buffer.alloc(100_000, id));
  assert.deepEqual(
    ids.filter((id) => cache.find(id)?.equals(Buffer.alloc(100_000, id)) === true),
    ids.slice(-41),
  );
});
