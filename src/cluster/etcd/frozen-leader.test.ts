import assert from "node:assert/strict";
import { test } from "node:test";
import { startHttpServer } from "../../../test/kit/http-server.ts";
import { ManualClock } from "../../base/mod.ts";
import { EtcdClient } from "./etcd-client.ts";
import { FrozenLeaderWatch } from "./frozen-leader.ts";

/** Member 1 leads in term 5, and then stops responding on some paths. Another member reports `theirs`. */
async function isFrozen(silentPaths: RegExp, theirs: object): Promise<boolean> {
  const clock = new ManualClock();
  let requests = 0;
  await using own = await startHttpServer(({ path }) => {
    if (requests++ === 0 || !silentPaths.test(path))
      return { body: JSON.stringify({ header: { member_id: "1" }, leader: "1", raftTerm: "5" }) };
    clock.advance(1000);
    return null;
  });
  await using other = await startHttpServer(() => ({ body: JSON.stringify(theirs) }));
  const client = new EtcdClient({ urls: [own.url, other.url], clock, tls: null });
  using watch = new FrozenLeaderWatch({ client, url: own.url, leaseSeconds: 3, clock });
  assert.equal(await watch.isFrozen(), false);
  return await watch.isFrozen();
}

test("a silent etcd leader counts as frozen once it has a successor", async () => {
  assert.equal(await isFrozen(/./, { leader: "2", raftTerm: "6" }), true);
});

test("a silent etcd leader without a successor is not restarted", async () => {
  assert.equal(await isFrozen(/./, { raftTerm: "6" }), false);
  assert.equal(await isFrozen(/./, { leader: "1", raftTerm: "6" }), false);
  assert.equal(await isFrozen(/./, { leader: "2", raftTerm: "4" }), false);
});

test("an etcd leader that waits only for its disk is not restarted", async () => {
  assert.equal(await isFrozen(/status/, { leader: "2", raftTerm: "6" }), false);
});
