import assert from "node:assert/strict";
import { startTestApi } from "../../kit/api-under-test.ts";
import { confirmDialog, dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario("an operator limits a client, sees the throttling, and edits and removes the limit", async () => {
  await using api = await startTestApi();
  // A URL cannot contain this name as a path segment.
  const client = await RawClient.connected(api.admin, 5, { clientId: ".." });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.operator);
  await goTo(page, "Limits");
  await page.getByText("No rate limits.").waitFor();
  await page.getByRole("button", { name: "Add a limit" }).click();
  await page.getByLabel("Name").fill("..");
  await page.getByLabel("Messages in").fill("1");
  await page.getByRole("button", { name: "Set limits" }).click();
  await page.getByText("The limits of .. are in effect.").waitFor();
  await page.getByRole("rowheader", { name: ".." }).waitFor();
  for (let count = 0; count < 100; count++) client.publish("t", "x");
  await page.getByRole("cell", { name: "throttled" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Edit .." }).click();
  assert.equal(await page.getByLabel("Messages in").inputValue(), "1");
  await page.getByLabel("Bytes out").fill("2000");
  assert.deepEqual(await dashboard.faults(), []);
  await page.keyboard.press("Enter");
  await page.getByRole("row", { name: "1/s – – 2 KB/s" }).waitFor();
  await page.getByRole("button", { name: "Remove .." }).click();
  await confirmDialog(page, "Remove");
  await page.getByText("No rate limits.").waitFor();
  await client.ping();
});
