import assert from "node:assert/strict";
import { test } from "node:test";
import { startGrpcServer } from "../../../../test/kit/grpc-server.ts";
import { startHttpServer } from "../../../../test/kit/http-server.ts";
import { ManualClock, systemClock } from "../../../foundation/base/mod.ts";
import { EtcdClient } from "./etcd-client.ts";

test("a member of another cluster at a known address is not believed", async () => {
  const memberOf = (cluster_id: string): ReturnType<typeof startHttpServer> =>
    startHttpServer(() => ({ body: JSON.stringify({ header: { cluster_id } }) }));
  await using own = await memberOf("1");
  await using foreign = await memberOf("2");
  const client = new EtcdClient({ urls: [own.url], clock: systemClock, tls: null });
  await client.call("/v3/kv/range", {});
  client.pin();
  client.setUrls([foreign.url, own.url]);
  assert.deepEqual(await client.call("/v3/kv/range", {}), { header: { cluster_id: "1" } });
  client.close();
});

/** A member that responds with its name, and keeps a stream open. */
function startMember(name: string): ReturnType<typeof startGrpcServer> {
  return startGrpcServer((request) =>
    request.toString() === "watch" ? new Promise(() => {}) : Promise.resolve(Buffer.from(name)),
  );
}

test("requests and streams fail back to the preferred member, but not immediately after its failure", async () => {
  await using near = await startMember("near");
  await using far = await startMember("far");
  const clock = new ManualClock();
  using cleanup = new DisposableStack();
  const client = cleanup.adopt(new EtcdClient({ urls: [near.url, far.url], clock, tls: null }), (each) => each.close());
  const responder = async (): Promise<string> => String(await client.callMethod("KV/Range", []));
  client.prefer(near.url);
  client.skipMember(0);
  const ended = Promise.withResolvers<void>();
  client.stream("Watch/Watch", [Buffer.from("watch")], { onAnswer: () => {}, onEnd: ended.resolve }).pause();
  client.prefer(near.url);
  assert.equal(await responder(), "far");
  clock.advance(10_000);
  client.prefer(near.url);
  assert.equal(await responder(), "near");
  await ended.promise;
});
