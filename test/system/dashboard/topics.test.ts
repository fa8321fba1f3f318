import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import type { Role } from "../../../src/admin/http/mod.ts";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { confirmDialog, dashboardBrowser, logIn } from "../../kit/dashboard-page.ts";
import { prop, RawClient } from "../../kit/mod.ts";
import { tenantFiles } from "../../kit/tenants-under-test.ts";
import { scenario } from "../kit/scenario.ts";

const browser = dashboardBrowser();

interface Given {
  readonly api: TestApi;
  readonly page: Page;
  readonly retain: (topic: string, payload: string | Buffer) => Promise<unknown>;
  readonly open: (hash: string) => Promise<unknown>;
}

function withPage(name: string, run: (given: Given) => Promise<void>, role: Role = "operator"): void {
  scenario(name, async () => {
    await using api = await startTestApi();
    await using dashboard = await browser.open(api.admin.url);
    const { page } = dashboard;
    await logIn(page, api.keys[role]);
    const retain: Given["retain"] = (topic, payload) => api.admin.broker.publish({ topic, payload, retain: true });
    await run({ api, page, retain, open: (hash) => page.goto(`${api.admin.url}/#/${hash}`) });
    assert.deepEqual(await dashboard.faults(), []);
    assert.deepEqual(dashboard.errors, []);
  });
}

withPage("the dashboard deletes thousands of retained messages, and says how many", async (given) => {
  const { api, page, retain, open } = given;
  for (let number = 0; number < 2500; number++) await retain(`state/${number}`, "on");
  await open("topics?filter=state/%23");
  await page.getByRole("button", { name: "Delete retained matches" }).click();
  await confirmDialog(page, "Delete");
  await page.getByText("Deleted 2,500 retained messages.").waitFor();
  assert.equal(((await api.json("/retained?filter=state/%23"))["items"] as unknown[]).length, 0);
});

withPage("a large tree has true counts, and works with the keyboard and with links", async ({ page, retain, open }) => {
  for (let number = 1; number <= 3000; number++) await retain(`devices/d${number}`, `v${number}`);
  await open("topics");
  await page.getByRole("treeitem", { name: "3,000 topics · 3,000 retained" }).waitFor();
  await page.getByRole("tree").press("ArrowRight");
  await page.getByRole("treeitem", { name: /^d1 / }).waitFor();
  await page.keyboard.press("End");
  await page.getByRole("treeitem", { name: /^d3000 / }).waitFor();
  assert.ok((await page.getByRole("treeitem").count()) < 100);
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "devices/d3000" }).waitFor();
  await open("topics/devices%2Fd1500");
  await page.getByRole("treeitem", { name: /^d1500 /, selected: true }).waitFor();
});

withPage("the pane shows exact JSON, changes, properties and the publisher, and publishes", async (given) => {
  const { api, page, open } = given;
  const meter = await RawClient.connected(api.admin, 5, { clientId: "meter" });
  await open("topics/m");
  await page.getByText("The next message will appear here").waitFor();
  for (const state of ["on", "off"]) {
    const payload = `{"id":9007199254740993,"a":{"state":"${state}"}}`;
    await meter.publishAcked("m", payload, { properties: [[prop.contentType, "application/x-meter"]] });
  }
  await page.getByRole("button", { name: "Plot id: 9007199254740993" }).waitFor();
  await page.getByText("application/x-meter").waitFor();
  await page.getByRole("link", { name: "meter" }).waitFor();
  await page.getByRole("button", { name: "Changes" }).click();
  await page.getByText('a.state− "on"+ "off"').waitFor();
  await meter.subscribe("m");
  await page.getByRole("button", { name: "Publish…" }).click();
  await page.getByLabel("Payload", { exact: true }).fill("reset");
  await page.getByRole("button", { name: "Publish", exact: true }).click();
  assert.equal((await meter.receive()).payload.toString(), "reset");
});

withPage("large, binary and active payloads stay small and inert", async ({ page, retain, open }) => {
  await retain("blob", Buffer.alloc(60_000, 0xfe));
  await retain("svg", '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9" onload="top.ran=1"/>');
  await open("topics/blob");
  await page.getByText("Truncated: 4,096 of 60,000 bytes").waitFor();
  await page.getByRole("treeitem", { name: "binary · 60 KB" }).waitFor();
  assert.ok((await page.evaluate<number>("document.documentElement.scrollHeight")) < 1500);
  await open("topics/svg");
  await page.getByRole("img", { name: "Image", exact: true }).waitFor();
  assert.equal(await page.evaluate("globalThis.ran"), undefined);
});

withPage(
  "a viewer sees topics without payloads or actions",
  async ({ page, retain, open }) => {
    await retain("door", "secret");
    await open("topics/door");
    await page.getByText("Reading payloads requires the operator role.").waitFor();
    assert.equal(await page.getByText(/secret|Publish…|Delete/).count(), 0);
  },
  "viewer",
);

withPage("watching a flood states the sampling rate, and can be paused", async ({ api, page, open }) => {
  await open("messages?filter=a/%23/b");
  await page.getByRole("alert").getByText("Invalid topic filter").waitFor();
  await open("messages?filter=%23");
  await page.getByText("No events since").waitFor();
  while (!(await page.getByText(/^Sampling [\d.]+ of [\d,]+ events per second/).isVisible())) {
    for (let count = 0; count < 600; count++) void api.admin.broker.publish({ topic: "flood", payload: "1" });
    await page.waitForResponse(/\/trace\?/);
  }
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByText("Paused.").waitFor();
});

scenario("each tenant has its own tree, which an account for the whole broker can open", async () => {
  const { auth, http, keys } = await tenantFiles();
  await using api = await startTestApi({ auth, listeners: { http } });
  for (const tenant of ["acme", null]) {
    await api.admin.broker.publish({ tenant, topic: "door", payload: `of ${tenant}`, retain: true });
  }
  await using dashboard = await browser.open(`${api.admin.url}/#/topics`);
  const { page } = dashboard;
  await logIn(page, keys.all);
  await page.getByRole("treeitem", { name: "of null" }).waitFor();
  await page.getByRole("link", { name: "acme" }).click();
  await page.getByRole("treeitem", { name: "of acme" }).click();
  await page.getByRole("button", { name: "Delete retained message" }).click();
  await confirmDialog(page, "Delete");
  await page.getByText("Deleted 1 retained message.").waitFor();
  const { items } = await api.admin.broker.call("retained", { filter: "door" });
  assert.deepEqual(
    items.map(({ tenant }) => tenant),
    [undefined],
  );
});
