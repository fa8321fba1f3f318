import assert from "node:assert/strict";
import { after } from "node:test";
import type { Locator, Page } from "playwright-core";
import { type Demo, scene, startDemo } from "../../../demo/mod.ts";
import { confirmDialog, dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();
let started: Promise<Demo> | null = null;
after(async () => (await started)?.[Symbol.asyncDispose]());

/** Runs a task from the overview of a demo with two shards, which the tasks share. */
function task(name: string, run: (page: Page, demo: Demo) => Promise<void>): void {
  const body = async (): Promise<void> => {
    const demo = await (started ??= startDemo({ scale: "small", settings: { shards: 2 } }));
    await using dashboard = await browser.open(demo.url);
    await logIn(dashboard.page, demo.keys.operator);
    const clicks = await dashboard.countClicks();
    await goTo(dashboard.page, "Clients");
    await run(dashboard.page, demo);
    assert.ok((await clicks()) <= 5);
    assert.deepEqual([await dashboard.faults(), dashboard.errors], [[], []]);
  };
  scenario(name, body, { within: 120_000 });
}

async function openView(page: Page, name: string): Promise<void> {
  await page.getByRole("navigation", { name: "Views" }).getByRole("link", { name }).click();
}

function firstRow(page: Page, text: string): Locator {
  return page.locator(".clients-list tbody tr:first-child").filter({ hasText: text });
}

task("an operator finds why a client cannot connect", async (page) => {
  await openView(page, "Refused");
  await page.getByRole("link", { name: scene.wrongPassword.clientId }).click();
  await page.getByText(/The last attempt from .* as thermostat was refused .* The password is wrong\./).waitFor();
  await page.getByRole("button", { name: "中文" }).click();
  await page.getByText(/最近一次连接.*密码错误。/).waitFor();
});

task("an operator finds a flooding client", async (page) => {
  await openView(page, "Busiest");
  await firstRow(page, scene.flood.clientId).waitFor();
});

task("an operator finds the longest queue", async (page) => {
  await openView(page, "Longest queues");
  await firstRow(page, scene.longestQueue.clientId).getByRole("link").click();
  await page.getByText("The client disconnected.").waitFor();
  await page.getByText("The laundry is done").first().waitFor();
  assert.ok(page.url().endsWith(`#/clients/${scene.longestQueue.clientId}?view=queues`));
});

task("an operator finds an identifier conflict", async (page) => {
  await openView(page, "ID conflicts");
  const addresses = firstRow(page, scene.conflict.clientId).getByText(/^127\.0\.0\.\d+:\d+$/);
  await addresses.nth(1).waitFor();
});

task("an operator ends an offline session", async (page, { broker }) => {
  const { clientId } = scene.offline;
  await page.getByRole("button", { name: `End session ${clientId}` }).click();
  await confirmDialog(page, "End session");
  await page.getByText("Ended 1 session.").waitFor();
  assert.equal(await broker.call("client", { clientId }), null);
});

task("an operator ends all offline sessions that match a search, after seeing their number", async (page, demo) => {
  await page.getByLabel("Search client, user or address").fill("tablet-2");
  await page.getByText("1 client", { exact: true }).waitFor();
  await page.getByRole("button", { name: "End offline sessions" }).click();
  await page.getByRole("heading", { name: "End 1 offline session?" }).waitFor();
  await confirmDialog(page, "End session");
  await page.getByText("No matching clients.").waitFor();
  assert.notEqual(await demo.broker.call("client", { clientId: "tablet-19" }), null);
});
