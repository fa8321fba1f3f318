// Work that is under way when the broker and its HTTP listener stop.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it, mock } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { startTestApi, type TestApi } from "../../../test/kit/api-under-test.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";

it("a running change of a rule ends before the broker has stopped", async () => {
  const rules_dir = temporaryFolder("stop-rule");
  writeFileSync(join(rules_dir, "limit.yaml"), "filter: a/#\nrefuse_unless: payload < 100\n");
  await using api = await startTestApi({ rules_dir, shards: 1 });
  const text = "filter: a/#\nrefuse_unless: payload < 200\n";
  const change = { action: "replace", content: Buffer.from(text) } as const;
  const changed = api.admin.broker.call("changeRule", { rule: "limit", change });
  await api.admin.broker.stop();
  assert.equal(readFileSync(join(rules_dir, "limit.yaml"), "utf8"), text);
  assert.equal(await changed, "");
});

/** Starts a request that waits in its handler until it is released. */
async function heldRequest(
  api: TestApi,
  signal = new AbortController().signal,
): Promise<{ response: Promise<Response>; release: () => void }> {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<boolean>()];
  mock.method(api.admin.broker, "call", () => {
    reached.resolve();
    return released.promise;
  });
  const response = api.request("/flows/any/pause", { method: "POST", signal });
  await reached.promise;
  return { response, release: () => released.resolve(true) };
}

it("the listener's stop waits for a change whose client has gone", async () => {
  await using api = await startTestApi();
  const client = new AbortController();
  const { response, release } = await heldRequest(api, client.signal);
  client.abort();
  await assert.rejects(response);
  let hasStopped = false;
  const stopped = api.admin.admin.stop(60_000).then(() => (hasStopped = true));
  for (let count = 0; count < 200; count++) await turn();
  assert.equal(hasStopped, false);
  release();
  await stopped;
});

it("the listener's stop abandons such a change at its timeout", async () => {
  await using api = await startTestApi();
  const { response } = await heldRequest(api);
  await Promise.all([api.admin.admin.stop(1), assert.rejects(response)]);
});

it("a response during the stop closes its connection, which would otherwise delay the stop", async () => {
  await using api = await startTestApi();
  const { response, release } = await heldRequest(api);
  const stopped = api.admin.admin.stop(60_000);
  while ((await fetch(`${api.admin.url}/health/live`).catch(() => null)) !== null);
  release();
  assert.equal((await response).headers.get("connection"), "close");
  await stopped;
});
