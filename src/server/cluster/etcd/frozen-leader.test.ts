import assert from "node:assert/strict";
import { test } from "node:test";
import { startHttpServer } from "../../../../test/kit/http-server.ts";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { EtcdClient } from "./etcd-client.ts";
import { FrozenLeaderWatch } from "./frozen-leader.ts";

/** Polls three times for a member in term 5, whose process reports these context switches in turn. */
async function isFrozen(termOfOthers: number, switches: (number | null)[]): Promise<boolean> {
  const clock = new ManualClock();
  await using own = await startHttpServer(() => ({ body: JSON.stringify({ raftTerm: "5" }) }));
  await using other = await startHttpServer(() => ({ body: JSON.stringify({ raftTerm: `${termOfOthers}` }) }));
  const client = new EtcdClient({ urls: [own.url, other.url], clock, tls: null });
  using watch = new FrozenLeaderWatch({ client, url: own.url, readSwitches: () => switches.shift() ?? null, clock });
  await watch.readTerm();
  assert.deepEqual([await watch.isFrozen(), await watch.isFrozen()], [false, false]);
  return await watch.isFrozen();
}

test("a paused etcd member is restarted only if it has missed an election", async () => {
  assert.equal(await isFrozen(6, [9, 9, 9, 9]), true);
  assert.equal(await isFrozen(5, [9, 9, 9, 9]), false);
});

test("an etcd member that is slow, waits for a core, or has just resumed is not restarted", async () => {
  assert.equal(await isFrozen(6, [8, 9, 9, 9]), false);
  assert.equal(await isFrozen(6, [null, null, null, null]), false);
  assert.equal(await isFrozen(6, [9, 9, 9, 10]), false);
});
