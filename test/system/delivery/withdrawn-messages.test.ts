// An operator deletes messages that wait for sleeping devices.
import assert from "node:assert/strict";
import { join } from "node:path";
import { type ApiSchemas, makeApiKey } from "../../../src/admin/http/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { RawClient, type Target } from "../../kit/mod.ts";
import { run } from "../../kit/real-clients.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";
import { ProblemSite } from "../problems/problem-site.ts";

const wake = (site: Target, clientId: string): Promise<RawClient> =>
  RawClient.connected(site, 4, { clientId, cleanStart: false });

async function sleep(site: Target, clientId: string): Promise<void> {
  const device = await wake(site, clientId);
  await device.subscribe("#", { qos: 1 });
  await device.disconnect();
}

async function send(site: Target, ...topics: readonly string[]): Promise<void> {
  const backend = await RawClient.connected(site, 5);
  for (const topic of topics) await backend.publishAcked(topic, "1");
  await backend.disconnect();
}

/** Returns the topics that the device gets before the topic `end`. */
async function topicsOf(device: RawClient): Promise<string[]> {
  const topics: string[] = [];
  for (let { topic } = await device.receive(); topic !== "end"; { topic } = await device.receive()) topics.push(topic);
  return topics;
}

type Withdrawn = ApiSchemas["WithdrawnMessages"];

async function withdraw(site: ProblemSite, query: string, key?: string): Promise<Omit<Withdrawn, "at">> {
  const { at: _, ...result } = (await (
    await site.request("DELETE", `/queued-messages?${query}`, key)
  ).json()) as Withdrawn;
  return result;
}

function akasa({ url, key }: ProblemSite, command: string): ReturnType<typeof run>["finished"] {
  return run(process.execPath, [akasaMain, ...command.split(" "), "--url", url, "--key", key]).finished;
}

const nothingElse = { inflightMessages: 0, inflight: [], incomplete: false };
const mixed = Array.from({ length: 600 }, (_, index) => `${index % 3 === 0 ? "firmware" : "command"}/${index}`);

for (const settings of [{}, { shards: 2 }, { durability: "memory" }] as const) {
  scenario(`a filter withdraws its messages from all queues, and no others (${JSON.stringify(settings)})`, async () => {
    await using site = new ProblemSite();
    await site.start(settings);
    const devices = ["a", "b", "c", "d", "e", "f"];
    for (const device of devices) await sleep(site, device);
    await send(site, ...mixed);
    await eventually(async () => {
      const response = await site.request("GET", "/queued-messages/count?filter=firmware/%23");
      const { at: _, ...planned } = (await response.json()) as Withdrawn;
      assert.deepEqual(planned, { messages: 1200, sessions: 6, ...nothingElse });
    });
    assert.deepEqual(await withdraw(site, "filter=firmware/%23"), { messages: 1200, sessions: 6, ...nothingElse });
    await send(site, "firmware/fixed", "end");
    const expected = [...mixed.filter((topic) => topic.startsWith("command")), "firmware/fixed"];
    for (const device of devices) assert.deepEqual(await topicsOf(await wake(site, device)), expected);
    assert.doesNotMatch(await (await site.request("GET", "/status")).text(), /messagesDropped/);
  });

  scenario(`the command lists a whole queue (${JSON.stringify(settings)})`, async () => {
    await using site = new ProblemSite();
    await site.start(settings);
    await sleep(site, "a");
    await send(site, ...mixed);
    const lines = (await akasa(site, "sessions messages a --json")).output.trim().split("\n");
    assert.deepEqual(
      lines.map((line) => (JSON.parse(line) as { topic: string }).topic),
      mixed,
    );
  });
}

scenario("the command asks with the count, and names the message that is in flight", async () => {
  await using site = new ProblemSite();
  await site.start();
  await sleep(site, "other");
  const device = await wake(site, "valve");
  await device.subscribe("#", { qos: 1 });
  await send(site, "open/1");
  await device.take("publish");
  await device.disconnect();
  await send(site, "open/2", "open/3");
  assert.match(
    (await akasa(site, "sessions withdraw valve")).errors,
    /this deletes 2 queued messages of 1 session; add --yes/,
  );
  assert.match(
    (await akasa(site, "sessions withdraw valve --yes")).output,
    /^deleted 2 queued messages of 1 session\nalready in flight, and not deleted: 1\n +valve +open\/1\n$/,
  );
  await send(site, "end");
  assert.deepEqual(await topicsOf(await wake(site, "valve")), ["open/1"]);
  assert.deepEqual(await topicsOf(await wake(site, "other")), ["open/1", "open/2", "open/3"]);
});

scenario("the messages that wait behind a connected client's window are withdrawn", async () => {
  await using site = new ProblemSite();
  await site.start({ max_inflight_client: 1 });
  const device = await wake(site, "slow");
  await device.subscribe("#", { qos: 1 });
  await send(site, ...mixed);
  const { messages, inflight } = await withdraw(site, "clientId=slow");
  assert.deepEqual([messages, inflight], [599, [{ clientId: "slow", topic: "firmware/0" }]]);
  await send(site, "end");
  assert.deepEqual(await topicsOf(device), ["firmware/0"]);
});

scenario("a withdrawal survives a kill, and is in the log", async () => {
  await using site = new ProblemSite();
  await site.start();
  const [addr, url] = [`127.0.0.1:${site.port}`, site.url];
  await sleep(site, "a");
  await send(site, "firmware/1", "command/1", "end");
  await site.resources.disposeAsync();
  const file = site.configure({
    listeners: { mqtt: { addr }, http: { addr: new URL(url).host, keys_file: join(site.folder, "keys") } },
  });
  const broker = run(process.execPath, [akasaMain, "start", "--config", file], { env: {} });
  try {
    await eventually(async () => assert.equal((await withdraw(site, "filter=firmware/%2B")).messages, 1));
  } finally {
    broker.signal("SIGKILL");
  }
  const { output, errors } = await broker.finished;
  assert.match(output + errors, /queued messages withdrawn.*by=test.*messages=1/);
  await site.restart();
  assert.deepEqual(await topicsOf(await wake(site, "a")), ["command/1"]);
});

scenario("a viewer withdraws nothing, and a tenant only its own messages", async () => {
  await using site = new ProblemSite();
  const [viewer, acme] = [makeApiKey("viewer", "viewer"), makeApiKey("acme", "operator", "acme")];
  site.otherKeys.push(viewer.line, acme.line);
  const addr = "127.0.0.1:0";
  await site.start({ listeners: { mqtt: [{ addr }, { addr, name: "acme", tenant: "acme" }] } });
  const port = site.broker.listeners.find(({ name }) => name === "acme")?.port ?? 0;
  const inAcme: Target = { host: site.host, port, adopt: (client) => site.adopt(client) };
  for (const target of [site, inAcme]) {
    await sleep(target, "a");
    await send(target, "one", "two", "end");
  }
  const refused = [
    [viewer.key, "filter=one"],
    [acme.key, "filter=one&tenant="],
    [site.key, ""],
    [site.key, "clientId=b"],
  ];
  const statuses = [];
  for (const [key, query] of refused)
    statuses.push((await site.request("DELETE", `/queued-messages?${query}`, key)).status);
  assert.deepEqual(statuses, [403, 403, 400, 404]);
  await withdraw(site, "filter=one", acme.key);
  await withdraw(site, "filter=two");
  assert.deepEqual(
    [await topicsOf(await wake(site, "a")), await topicsOf(await wake(inAcme, "a"))],
    [["one"], ["two"]],
  );
});

scenario("a corrected command that arrives after the count stays", async () => {
  await using site = new ProblemSite();
  await site.start();
  await sleep(site, "valve");
  await send(site, "command/wrong");
  const { at } = (await (await site.request("GET", "/queued-messages/count?clientId=valve")).json()) as Withdrawn;
  site.skipMinutes(1);
  await send(site, "command/corrected", "end");
  await withdraw(site, `clientId=valve&before=${at}`);
  assert.deepEqual(await topicsOf(await wake(site, "valve")), ["command/corrected"]);
});

scenario("a `before` that cannot be read deletes nothing", async () => {
  await using site = new ProblemSite();
  await site.start();
  await sleep(site, "valve");
  await send(site, "command/kept", "end");
  // Both pass the schema's `date-time` format.
  for (const before of ["2020-01-01T00:00:00-05", "2016-12-31T23:59:60Z"]) {
    const response = await site.request("DELETE", `/queued-messages?clientId=valve&before=${before}`);
    assert.equal(response.status, 400, await response.text());
  }
  assert.deepEqual(await topicsOf(await wake(site, "valve")), ["command/kept"]);
});
