import assert from "node:assert/strict";
import { after } from "node:test";
import type { Page } from "playwright-core";
import { type Demo, scene, startDemo } from "../../../demo/mod.ts";
import { confirmDialog, dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();
let started: Promise<Demo> | null = null;
after(async () => (await started)?.[Symbol.asyncDispose]());

/** Runs a task as an operator, who starts on the overview and may click five times. */
function task(name: string, run: (page: Page, demo: Demo) => Promise<void>): void {
  scenario(name, async () => {
    const demo = await (started ??= startDemo({ scale: "small" }));
    await using dashboard = await browser.open(demo.url);
    await logIn(dashboard.page, demo.keys.operator);
    const clicks = await dashboard.countClicks();
    await run(dashboard.page, demo);
    assert.ok((await clicks()) <= 5);
    assert.deepEqual(await dashboard.faults(), []);
    assert.deepEqual(dashboard.errors, []);
  });
}

task("an operator finds why a message did not arrive", async (page) => {
  await goTo(page, "Messages");
  await page.getByRole("heading", { name: "Watch messages" }).waitFor();
  const form = page.getByRole("form", { name: "Why did a message not arrive?" });
  await form.getByLabel("Client", { exact: true }).fill(scene.nearMiss.clientId);
  await form.getByLabel("Topic", { exact: true }).fill(scene.nearMiss.topic);
  await form.getByRole("button", { name: "Explain" }).click();
  await form.getByText(`${scene.nearMiss.filter} does not match the topic: they differ in case`).waitFor();
});

task("an operator deletes a retained subtree after seeing the count", async (page, { broker }) => {
  const { topic, filter, messages } = scene.obsolete;
  await goTo(page, "Topics");
  const row = page.getByRole("treeitem", { name: new RegExp(`^${topic} `) });
  await row.click();
  await page.getByRole("button", { name: "Delete retained subtree" }).click();
  await page.getByRole("dialog", { name: `Delete ${messages} retained messages?` }).waitFor();
  await confirmDialog(page, "Delete");
  await page.getByText(`Deleted ${messages} retained messages.`).waitFor();
  await row.waitFor({ state: "detached" });
  assert.deepEqual((await broker.call("retained", { filter })).items, []);
});

task("an operator plots a temperature", async (page) => {
  const { topic, field } = scene.temperature;
  await goTo(page, "Topics");
  await page.getByRole("searchbox").fill("living");
  await page
    .getByRole("treeitem")
    .filter({ has: page.getByText(topic, { exact: true }) })
    .click();
  await page.getByRole("button", { name: `Plot ${field}` }).click();
  await page.getByRole("img", { name: new RegExp(`^Plot ${field}\\. last \\d.* \\d+ values$`) }).waitFor();
});
