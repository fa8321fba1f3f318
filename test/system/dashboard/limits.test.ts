import assert from "node:assert/strict";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario("the dashboard limits a client, shows that it is held back, and lets it go on", async () => {
  await using api = await startTestApi();
  // A name that no URL can have as it is.
  const client = await RawClient.connected(api.admin, 5, { clientId: ".." });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.operator);
  await goTo(page, "Limits");
  await page.getByText("No rate limits.").waitFor();
  await page.getByLabel("Name").fill("..");
  await page.getByLabel("Messages in").fill("1");
  await page.getByRole("button", { name: "Set limits" }).click();
  await page.getByRole("rowheader", { name: ".." }).waitFor();
  for (let count = 0; count < 100; count++) client.publish("t", "x");
  await page.getByRole("cell", { name: "throttled" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Remove .." }).click();
  await page.getByText("No rate limits.").waitFor();
  await client.ping();
});
