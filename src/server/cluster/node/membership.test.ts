import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger, systemClock, Lease } from "../../../foundation/base/mod.ts";
import { startHttpServer } from "../../../../test/kit/http-server.ts";
import { EtcdClient, EtcdError } from "../etcd/etcd-client.ts";
import { Membership, type NodeEntry } from "./membership.ts";
import { localNodeInfo } from "./node-info.ts";

function membershipOf(client: EtcdClient): Membership {
  const common = { clock: systemClock, logger: silentLogger, lease: new Lease(systemClock) };
  return new Membership({ ...common, client, about: localNodeInfo(systemClock), index: 0, leaseSeconds: 10 });
}

test("an earlier run whose lease ends at that moment is not asked to end again and again", async () => {
  const answers = [
    { code: 5, message: "etcdserver: requested lease not found" },
    { code: 13, message: "etcdserver: corrupt" },
  ];
  await using etcd = await startHttpServer(() => ({ status: 500, body: JSON.stringify(answers.shift()) }));
  const client = new EtcdClient({ urls: [etcd.url], clock: systemClock, tls: null });
  const earlier: NodeEntry = { ...localNodeInfo(systemClock), run: "r", isReady: true, unreached: [], lease: "7" };
  const membership = membershipOf(client);
  await membership.evict(earlier);
  await assert.rejects(membership.evict(earlier), EtcdError);
  client.close();
});
