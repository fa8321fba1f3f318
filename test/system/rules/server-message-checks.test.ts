import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { startTestApi } from "../../kit/api-under-test.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";

const options = { filter: "valve", refuse_unless: "text != 'bad' && size > 0", reason: "no", select: "text + '!'" };
const hooks = [{ module: "akasa:rule", options }];

it("by default, rules do not see the server's messages", async () => {
  await using api = await startTestApi({ hooks });
  assert.deepEqual(await api.admin.broker.publish({ topic: "valve", payload: "bad" }), { outcome: "unmatched" });
});

it("with hook.check_server_messages, rules apply", async (t) => {
  const flows_dir = temporaryFolder("checked-flows");
  writeFileSync(join(flows_dir, "copy.yaml"), `from: [in]\nto: { topic: "'valve'" }\n`);
  writeFileSync(join(flows_dir, "valve.yaml"), `source: { http: true }\nto: { payload: payload.command }\n`);
  await using api = await startTestApi({ hooks, flows_dir, hook: { check_server_messages: true } });
  const valve = await RawClient.connected(api.admin, 5, { clientId: "valve" });
  await valve.subscribe("valve/#", { qos: 1 });
  const next = async (): Promise<string> => (await valve.receive()).payload.toString();
  const post = (path: string, body: object): Promise<unknown> => api.json(path, { method: "POST", body });

  await t.test("to API publishes, which stay in order", async () => {
    const messages = [{ payload: "bad" }, { payload: "a" }, { topic: "valve/other", payload: "bad" }, { retain: true }];
    const matched = { outcome: "matched" };
    assert.deepEqual(
      await post(
        "/messages",
        messages.map((message) => ({ topic: "valve", ...message })),
      ),
      {
        items: [{ outcome: "refused", reason: "no" }, matched, matched, matched],
      },
    );
    assert.deepEqual([await next(), await next(), await next()], ["a!", "bad", ""]);
  });

  await t.test("to device calls", async () => {
    for (const to of [{}, { clientId: "valve" }])
      assert.deepEqual(await post("/requests", { topic: "valve", payload: "bad", ...to }), { outcome: "refused" });
    const response = post("/requests", { topic: "valve", payload: "b", clientId: "valve", waitFor: "ack" });
    assert.deepEqual([await next(), await response], ["b!", { outcome: "acknowledged" }]);
  });

  await t.test("to the output of a flow, which makes a dead letter and continues", async () => {
    const publisher = await RawClient.connected(api.admin, 5);
    for (const payload of ["bad", "c"]) await publisher.publishAcked("in", payload);
    assert.equal(await next(), "c!");
    let items: unknown[] = [];
    while (items.length === 0) ({ items } = (await api.json("/flows/copy/dead-letters")) as { items: unknown[] });
    assert.equal(items.length, 1);
    assert.partialDeepStrictEqual(items, [{ payload: btoa("bad"), reason: "no" }]);
  });

  await t.test("to an HTTP source, whose sender learns of a refusal", async () => {
    const statusOf = async (command: string): Promise<number> =>
      (await api.request("/flows/valve/messages", { method: "POST", body: { command } })).status;
    assert.deepEqual([await statusOf("bad"), await statusOf("d"), await next()], [422, 204, "d!"]);
  });
});
