import assert from "node:assert/strict";
import type { Locator, Page } from "playwright-core";
import type { Role } from "../../../src/admin/http/mod.ts";
import { startTestAdmin } from "../../kit/admin-under-test.ts";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { confirmDialog, dashboardBrowser, type DashboardPage, goTo, logIn } from "../../kit/dashboard-page.ts";
import { type ConfigOverrides, RawClient, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { loginOf, tenantFiles } from "../../kit/tenants-under-test.ts";
import { scenario } from "../kit/scenario.ts";

const browser = dashboardBrowser();

function stored(): ConfigOverrides {
  return { durability: "local", data_dir: temporaryFolder("dashboard-streams"), shards: shardsUnderTest() };
}

async function publish({ admin }: TestApi, topic: string, ...payloads: string[]): Promise<void> {
  await Promise.all(payloads.map((payload) => admin.broker.publish({ topic, payload, qos: 1 })));
}

async function openAs(api: TestApi, role: Role, hash: string, width = 1400): Promise<DashboardPage> {
  const dashboard = await browser.open(`${api.admin.url}/#/${hash}`, { width, height: 900 });
  await logIn(dashboard.page, api.keys[role]);
  return dashboard;
}

function button(page: Page, name: string): Locator {
  return page.getByRole("button", { name, exact: true });
}

scenario("an administrator creates, edits and deletes a stream, and sees what it holds", async () => {
  await using api = await startTestApi({ ...stored(), queues: { s: { filter: "jobs/#" } } });
  await using dashboard = await openAs(api, "admin", "streams");
  const { page } = dashboard;
  await page.getByText("No streams").waitFor();
  await button(page, "New stream").click();
  await page.getByLabel("Name").fill("s");
  await page.getByLabel("Topic filter").fill("a/#/b");
  await page.keyboard.press("Enter");
  await page.getByRole("alert").getByText("Topic filter: expected a topic filter").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByLabel("Topic filter").fill("a/#");
  await page.keyboard.press("Enter");
  await page.getByRole("row", { name: /^s a\/# 0 0 B .*7 d · 1 GB API$/ }).click();
  await publish(api, "a/b", "1", "2", "3");

  await button(page, "Edit").click();
  await page.getByLabel("Maximum age in seconds").fill("");
  await page.getByLabel("Maximum messages").fill("2");
  await confirmDialog(page, "Save");
  await page.getByText("This deletes 1 of the oldest messages").waitFor();
  await button(page, "Lower limits").click();
  await page.getByText("1 GB · 2 messages").last().waitFor();
  await page.getByText("1 – 2", { exact: true }).waitFor();
  const { maxAgeSeconds, maxBytes, maxMessages } = await api.json("/streams/s");
  assert.deepEqual([maxAgeSeconds, maxBytes, maxMessages], [null, 1_000_000_000, 2]);

  await button(page, "New queue").click();
  await page.getByRole("dialog").getByLabel("Name").fill("s");
  await page.getByRole("dialog").getByLabel("Topic filter").fill("other");
  await confirmDialog(page, "Create");
  await page.getByRole("alert").getByText("a queue named s exists").waitFor();
  await confirmDialog(page, "Cancel");

  await button(page, "Delete").click();
  await page.getByText("This also deletes 2 messages").waitFor();
  await confirmDialog(page, "Delete");
  await page.getByText("No streams").waitFor();
  await page.getByRole("link", { name: "s", exact: true }).click();
  await page.getByText("edit the configuration file").waitFor();
  assert.equal(await button(page, "Delete").count(), 0);
});

scenario("a stream shows each reader's lag, and its messages from a position", async () => {
  await using api = await startTestApi({ ...stored(), streams: { s: { filter: "a/#" } } });
  await publish(api, "a/first", "<i>one</i>");
  await publish(api, "a/rest", ...Array.from({ length: 29 }, (_, index) => `value ${index + 1}`));
  const reader = await RawClient.connected(api.admin, 5, { clientId: "<b>slow</b>" });
  await reader.subscribe("$stream/s@offset:5", { qos: 1 });
  await using dashboard = await openAs(api, "operator", "streams/s");
  const { page } = dashboard;
  await page.getByRole("row", { name: /^<b>slow<\/b> \$stream\/s@offset:5 .*25 0$/ }).waitFor();
  await page.getByText("value 29").waitFor();
  await page.getByLabel("Start at").fill("earliest");
  await page.keyboard.press("Enter");
  await button(page, "Details of message 0").click();
  await page.locator("pre", { hasText: "<i>one</i>" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await button(page, "Next page").click();
  await button(page, "Details of message 20").waitFor();
  await page.getByLabel("Start at").fill("0");
  await page.getByLabel("Topic filter").fill("+/first");
  await button(page, "Read").click();
  await button(page, "Details of message 0").waitFor();
  assert.equal(await page.getByRole("button", { name: "Details of message" }).count(), 1);
  assert.equal(await page.getByRole("button", { name: /^(New|Edit|Delete)/ }).count(), 0);
  assert.deepEqual(dashboard.errors, []);
  await page.getByLabel("Start at").fill("yesterday");
  await button(page, "Read").click();
  await page.getByRole("alert").getByText("expected earliest").waitFor();
});

scenario("an operator retries and deletes dead letters, which a viewer on a phone can only list", async () => {
  await using api = await startTestApi({ ...stored(), queues: { q: { filter: "jobs/#", max_attempts: 1 } } });
  const worker = await RawClient.connected(api.admin, 5, { clientId: "worker" });
  await worker.subscribe("$queue/q", { qos: 1 });
  await publish(api, `jobs/${"t".repeat(5000)}`, "job a", "job b", "job c", "job d");
  for (let count = 0; count < 4; count++) await worker.take("publish");
  await worker.cut();
  {
    await using phone = await openAs(api, "viewer", "queues/q", 360);
    await button(phone.page, "Details of message 3").waitFor();
    await phone.page.getByText("Worker disconnected · 1 attempt").nth(3).waitFor();
    assert.doesNotMatch(await phone.page.getByRole("main").innerText(), /job a|Retry|Delete/);
    await button(phone.page, "中文").click();
    await phone.page.getByRole("heading", { name: "死信 (4)" }).waitFor();
    assert.equal(await phone.page.evaluate("document.documentElement.scrollWidth <= innerWidth"), true);
    assert.deepEqual(phone.errors, []);
  }
  await using dashboard = await openAs(api, "operator", "queues/q");
  const { page } = dashboard;
  await button(page, "Retry dead letter 1").click();
  await page.getByRole("table", { name: "Messages" }).getByText("job b").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await button(page, "Delete dead letter 0").click();
  await confirmDialog(page, "Delete");
  await page.getByText("Deleted 1 dead letter.").waitFor();
  await button(page, "Retry all").click();
  await page.getByText("Returned 2 dead letters to the queue.").waitFor();
  const { waiting, deadLetters } = await api.json("/queues/q");
  assert.deepEqual([waiting, deadLetters], [3, 0]);
  assert.deepEqual(dashboard.errors, []);
});

scenario("the topic explorer plots messages from before it was opened, and then follows new messages", async () => {
  await using api = await startTestApi({ ...stored(), streams: { other: { filter: "b/#" }, s: { filter: "a/+" } } });
  await publish(api, "a/oven", ...[20, 90, 30].map((celsius) => JSON.stringify({ celsius, rpm: celsius * 10 })));
  await publish(api, "a/other", '{"celsius":500}');
  await using dashboard = await openAs(api, "operator", "topics/a%2Foven");
  const { page } = dashboard;
  await page.getByText("last 30 · min 20 · max 90 · 3 values").waitFor();
  await page.getByRole("link", { name: "7 d" }).click();
  await page.getByLabel("Plotted field").selectOption("rpm");
  await page.getByRole("img", { name: "rpm: 300" }).waitFor();
  await publish(api, "a/oven", '{"rpm":-5}');
  await page.getByText("last -5 · min -5 · max 900 · 4 values").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  assert.deepEqual(dashboard.errors, []);

  // The first page of the next range has one message, whose size uses up the budget.
  const first = (await api.json("/streams/s/messages?limit=1")) as { items: object[] };
  const json = { ...first, items: [{ ...first.items[0], payloadBytes: 1e9 }] };
  await page.route(/from=since%3A86400s/, (route) => route.fulfill({ json }));
  await page.getByRole("link", { name: "24 h" }).click();
  await page.getByText("The plot is partial").waitFor();
  await page.getByText("max 200 · 1 value").waitFor();
  await button(page, "Load more").click();
  await page.getByText("last -5 · min -5 · max 900 · 4 values").waitFor();
});

scenario("streams with the same name in different tenants stay apart", async () => {
  const { auth, http, keys } = await tenantFiles();
  const streams = { s: { filter: "#" }, "acme/s": { filter: "#" }, "zeta/s": { filter: "#" } };
  await using admin = await startTestAdmin({ ...stored(), streams, auth, listeners: { http } });
  for (const [index, tenant] of [null, "acme", "zeta"].entries()) {
    await (await RawClient.connected(admin, 5, loginOf(tenant))).publishAcked("t", `${index + 1}00`);
  }
  await using dashboard = await browser.open(admin.url);
  const { page } = dashboard;
  await logIn(page, keys.all);
  for (const [name, value] of [
    ["s (zeta)", 300],
    ["s", 100],
  ] as const) {
    await goTo(page, "Streams and queues");
    await page.getByRole("table", { name: "Streams" }).getByRole("link", { name, exact: true }).click();
    await page.getByRole("table", { name: "Messages" }).getByRole("link").click();
    await page.getByText(`max ${value} · 1 value`).waitFor();
  }
  await goTo(page, "Streams and queues");
  await button(page, "New queue").waitFor();
  await page.getByLabel("Tenant", { exact: true }).selectOption("acme");
  await button(page, "New queue").click();
  await page.getByLabel("Name").fill("q");
  await page.getByLabel("Topic filter").fill("jobs");
  await confirmDialog(page, "Create");
  await page.getByText("Saved q.").waitFor();

  await button(page, "Log out").click();
  await logIn(page, keys.acme);
  await page.getByRole("rowheader", { name: "q", exact: true }).waitFor();
  await page.getByRole("link", { name: "s", exact: true }).click();
  await page.getByRole("table", { name: "Messages" }).getByRole("link").click();
  await page.getByText("max 200 · 1 value").waitFor();
  assert.deepEqual(dashboard.errors, []);
});

scenario("editing a queue keeps its other settings", async () => {
  await using api = await startTestApi(stored());
  const body = { filter: "a", extraFilters: ["b", "c,d"], orderBy: "levels:1", retryDelaySeconds: 0, minWorkerQos: 1 };
  const before = await api.json("/queues/q", { method: "PUT", body });
  await using dashboard = await openAs(api, "admin", "streams");
  const { page } = dashboard;
  await page.getByRole("link", { name: "q", exact: true }).click();
  await button(page, "Edit").click();
  await page.getByLabel("Maximum attempts").fill("4321");
  assert.deepEqual(await dashboard.faults(), []);
  await confirmDialog(page, "Save");
  await page.getByText("4,321").waitFor();
  assert.deepEqual(await api.json("/queues/q"), { ...before, maxAttempts: 4321 });
});

scenario("an administrator resets and deletes a consumer group, purges a topic, and deletes a job", async () => {
  await using api = await startTestApi({
    ...stored(),
    streams: { s: { filter: "#" } },
    queues: { q: { filter: "#" } },
  });
  for (const topic of ["a", "b", "a"]) await publish(api, topic, "x");
  const member = await RawClient.connected(api.admin, 5);
  await member.subscribe("$share/billing/$stream/s", { qos: 1 });
  await member.disconnect();
  await using dashboard = await openAs(api, "admin", "streams/s");
  const { page } = dashboard;
  await button(page, "Reset group billing").click();
  await page.getByRole("dialog").getByLabel("Start at").fill("1");
  await confirmDialog(page, "Reset");
  await page.getByRole("row", { name: /^billing 0 (1 )?2 / }).waitFor();
  await button(page, "Delete group billing").click();
  await confirmDialog(page, "Delete");
  await page.getByText("No consumer groups").waitFor();
  await button(page, "Purge").click();
  await page.getByRole("dialog").getByLabel("Topic filter").fill("a");
  await confirmDialog(page, "Purge");
  await page.getByText("Deleted 2 messages.").waitFor();
  await page.getByRole("link", { name: "q", exact: true }).click();
  await button(page, "Delete message 1").click();
  await confirmDialog(page, "Delete");
  await page.getByText("Deleted 1 message.").waitFor();
  assert.deepEqual([(await api.json("/queues/q"))["purged"], dashboard.errors], [1, []]);
});
