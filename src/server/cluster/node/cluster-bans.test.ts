import assert from "node:assert/strict";
import { test } from "node:test";
import { startHttpServer } from "../../../../test/kit/http-server.ts";
import { systemClock } from "../../../foundation/base/mod.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { changeSharedBans, sharedBanBytesMax } from "./cluster-bans.ts";

test("bans beyond their limit are refused before etcd is given them", async () => {
  await using etcd = await startHttpServer(() => ({ body: JSON.stringify({ succeeded: true }) }));
  const client = new EtcdClient({ urls: [etcd.url], clock: systemClock, tls: null });
  assert.equal(await changeSharedBans(client, () => "x".repeat(sharedBanBytesMax)), true);
  await assert.rejects(
    changeSharedBans(client, () => "x".repeat(sharedBanBytesMax + 1)),
    /too many bans/,
  );
  assert.equal(etcd.requests.filter(({ path }) => path === "/v3/kv/txn").length, 1);
  client.close();
});
