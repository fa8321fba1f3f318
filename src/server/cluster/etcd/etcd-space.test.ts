import assert from "node:assert/strict";
import { test } from "node:test";
import { startHttpServer } from "../../../../test/kit/http-server.ts";
import { systemClock as clock } from "../../../foundation/base/mod.ts";
import { EtcdClient } from "./etcd-client.ts";
import { EtcdSpace } from "./etcd-space.ts";

/** Runs `act` against an external etcd with a NOSPACE alarm. Returns its result and the maintenance that it did. */
async function against(
  { kvs = [], dbSize = "10" }: { readonly kvs?: readonly object[]; readonly dbSize?: string },
  act: (space: EtcdSpace) => Promise<unknown>,
): Promise<unknown[]> {
  const response = JSON.stringify({ kvs, dbSize, alarms: [{ memberID: "1", alarm: "NOSPACE" }] });
  await using etcd = await startHttpServer(({ path }) => ({
    body: path === "/metrics" ? "etcd_server_quota_backend_bytes 1e+03\n" : response,
  }));
  const client = new EtcdClient({ urls: [etcd.url], clock, tls: null });
  const result = await act(new EtcdSpace({ client, clock, isManaged: false })).finally(() => client.close());
  return [result, ...etcd.requests.flatMap(({ path, body }) => /defragment|DEACTIVATE/.exec(path + body)?.[0] ?? [])];
}

test("an external etcd that only Akasa uses is defragmented and disarmed", async () => {
  assert.deepEqual(await against({}, (space) => space.clearAlarm()), ["cleared", "defragment", "DEACTIVATE"]);
});

test("the alarm stays active while a member is still at its quota", async () => {
  assert.deepEqual(await against({ dbSize: "990" }, (space) => space.clearAlarm()), ["stillFull", "defragment"]);
});

test("an external etcd with keys of another application is left alone", async () => {
  assert.deepEqual(await against({ kvs: [{ key: btoa("other") }] }, (space) => space.clearAlarm()), ["shared"]);
});

test("an external etcd is not defragmented without an alarm", async () => {
  assert.deepEqual(await against({}, (space) => space.shrink()), [false]);
});
