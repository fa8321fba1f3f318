import assert from "node:assert/strict";
import { test } from "node:test";
import { isDataFailure } from "./member-damage.ts";

test("an exit counts as damage only if a new member would not fail in the same way", () => {
  const damage = [
    "discovery failed: walpb: crc mismatch",
    "panic: tocommit(90) is out of range [lastIndex(12)]. Was the raft log corrupted, truncated, or lost?",
    "failed to open database: invalid database",
    "panic: assertion failed: page 6: has unexpected type/flags: 55",
    "fatal error: fault",
  ];
  const others = [
    "SIGKILL",
    "failed to create WAL: no space left on device",
    "panic: open member/snap/db: permission denied",
    "listen tcp 127.0.0.1:7885: bind: address already in use",
    'failed to verify flags: invalid value "x" for ETCD_SNAPSHOT_COUNT',
    "fatal error: runtime: out of memory",
  ];
  assert.deepEqual([...damage, ...others].filter(isDataFailure), damage);
});
