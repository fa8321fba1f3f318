// Renames that do not take the straight path.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it, mock } from "node:test";
import { startTestApi, type TestApi } from "../../../../test/kit/api-under-test.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { silentLogger } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import type { ConfigControl } from "../config-control.ts";
import { completeRenames } from "./flow-rename.ts";

const text = `# A comment.\nfrom:   [a]\nto: { topic: '"b"' }\n`;

function newSite() {
  const settings = { flows_dir: temporaryFolder("rename-flows"), data_dir: temporaryFolder("rename-data") };
  const path = (name: string): string => join(settings.flows_dir, name);
  writeFileSync(path("old.yaml"), text);
  const errors: string[] = [];
  return {
    path,
    errors,
    files: () => readdirSync(settings.flows_dir).filter((name) => !name.endsWith(".previous")),
    start: () => startTestApi({ ...settings, durability: "interval" }),
    complete({ admin: { broker } }: TestApi): Promise<void> {
      const current = createConfig({ ...settings, listeners: { mqtt: { addr: "127.0.0.1:0" } } });
      const logger = { ...silentLogger, info() {}, warn() {}, error: (message: string) => void errors.push(message) };
      return completeRenames({ broker, control: { current } as ConfigControl, logger });
    },
  };
}

function rename(api: TestApi, to = "new"): Promise<Response> {
  return api.request("/flows/old/rename", { method: "POST", body: { to } });
}

/** Runs `action` before the first call of an operation, or after it. */
function at(api: TestApi, operation: string, action: () => unknown, when: "before" | "after" = "before"): void {
  const { broker } = api.admin;
  const call = broker.call.bind(broker);
  const mocked = mock.method(broker, "call", async (...[name, args]: Parameters<typeof call>) => {
    if (name !== operation) return call(name, args);
    mocked.mock.restore();
    if (when === "before") await action();
    const result = await call(name, args);
    if (when === "after") await action();
    return result;
  });
}

async function interrupt(api: TestApi, operation: string, when?: "before" | "after"): Promise<void> {
  at(api, operation, () => api.admin.broker.stop(), when);
  const response = await rename(api);
  assert.equal(response.status, 503);
  assert.match(await response.text(), /next start completes the rename/);
}

async function flowsOf(api: TestApi): Promise<string[]> {
  const flows = await api.admin.broker.call("flows", null);
  return flows.map((flow) => `${flow.name} ${flow.isPausedByOperator === true} ${flow.queuedMessages}`);
}

for (const [operation, when] of [
  ["setFlowPaused", "before"],
  ["moveFlowQueue", "before"],
  ["moveFlowQueue", "after"],
] as const) {
  it(`a rename that stops ${when} ${operation} is completed, with the flow's pause and queue`, async () => {
    const site = newSite();
    {
      await using api = await site.start();
      await api.request("/flows/old/pause", { method: "POST" });
      await api.request("/messages", { method: "POST", body: { topic: "a", payload: "1", qos: 1 } });
      await interrupt(api, operation, when);
    }
    await using api = await site.start();
    await site.complete(api);
    assert.deepEqual(site.files(), ["new.yaml"]);
    assert.equal(readFileSync(site.path("new.yaml"), "utf8"), text);
    assert.deepEqual(await flowsOf(api), ["new true 1"]);
  });
}

it("an interrupted rename is abandoned if someone has edited the new file", async () => {
  const site = newSite();
  {
    await using api = await site.start();
    await interrupt(api, "moveFlowQueue");
  }
  writeFileSync(site.path("new.yaml"), `${text}# Edited.\n`);
  await using api = await site.start();
  await site.complete(api);
  assert.deepEqual([site.files(), site.errors], [["new.yaml"], ["flow rename abandoned"]]);
  assert.match(readFileSync(site.path("new.yaml"), "utf8"), /Edited/);
});

it("a rename is undone if the old file changes under it", async () => {
  const site = newSite();
  await using api = await site.start();
  at(api, "setFlowPaused", () => writeFileSync(site.path("old.yaml"), `${text}# Edited.\n`));
  assert.match(await (await rename(api)).text(), /another request has changed old or new/);
  assert.deepEqual([site.files(), await flowsOf(api)], [["old.yaml"], ["old false 0"]]);
});

it("a second rename of a flow is refused, and does not disturb the first", async () => {
  const site = newSite();
  await using api = await site.start();
  let second = "";
  at(api, "setFlowPaused", async () => (second = await (await rename(api)).text()));
  assert.equal((await rename(api)).status, 204);
  assert.match(second, /another rename of old or new is running/);
  assert.deepEqual(site.files(), ["new.yaml"]);
});

it("a damaged record of renames is named in the refusal of a rename", async () => {
  const site = newSite();
  writeFileSync(site.path(".renames.json"), "x");
  await using api = await site.start();
  assert.match(await (await rename(api)).text(), /renames\.json is unreadable or damaged/);
  assert.deepEqual(await flowsOf(api), ["old false 0"]);
});

it("a rollback after a rename does not activate the temporary file", async () => {
  const site = newSite();
  await using api = await site.start();
  await rename(api);
  assert.match(await (await api.request("/flows/new/rollback", { method: "POST" })).text(), /no previous version/);
  assert.equal(readFileSync(site.path("new.yaml"), "utf8"), text);
});

/** The state of the old name just before a rename moves its backlog. */
async function stateBeforeMove(api: TestApi, action: () => unknown = () => {}): Promise<string | undefined> {
  await api.request("/flows/old/pause", { method: "POST" });
  await api.request("/messages", { method: "POST", body: { topic: "a", payload: "1", qos: 1 } });
  let state: string | undefined;
  at(api, "moveFlowQueue", async () => {
    await action();
    state = (await api.admin.broker.call("flows", null)).find(({ name }) => name === "old")?.state;
  });
  await rename(api);
  return state;
}

it("a queue that waits for its rename is not listed as orphaned", async () => {
  await using api = await newSite().start();
  assert.equal(await stateBeforeMove(api), "moving");
});

it("the queue of a rename is orphaned if someone has edited the temporary file", async () => {
  const site = newSite();
  await using api = await site.start();
  const edit = (): Promise<unknown> => {
    writeFileSync(site.path("new.yaml"), "# Edited.\n", { flag: "a" });
    return api.admin.broker.reload();
  };
  assert.equal(await stateBeforeMove(api, edit), "orphaned");
});

it("a rename takes no further step after it has been taken over", async () => {
  const site = newSite();
  await using api = await site.start();
  const record = site.path(".renames.json");
  at(api, "setFlowPaused", () => writeFileSync(record, readFileSync(record, "utf8").replace('"claim":"', "$&other")));
  assert.match(await (await rename(api)).text(), /another node has taken over/);
  assert.deepEqual(site.files().toSorted(), [".renames.json", "old.yaml"]);
});
