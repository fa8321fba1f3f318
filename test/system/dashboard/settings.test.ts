import assert from "node:assert/strict";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, logIn } from "../../kit/dashboard-page.ts";
import { scenario } from "../kit/scenario.ts";

const browser = dashboardBrowser();

scenario("a viewer that opens the URL of the Settings page sees only the reason for the refusal", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(`${api.admin.url}/#settings`);
  const { page } = dashboard;
  await logIn(page, api.keys.viewer);
  await page.getByText("the admin role is required").waitFor();
  assert.equal(await page.getByRole("main").locator("input").count(), 0);
});

scenario("a phone shows settings beside their values", async () => {
  await using api = await startTestApi({ durability: "memory" });
  await using dashboard = await browser.open(`${api.admin.url}/#settings`, { width: 360, height: 740 });
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  const { x = 0, width = 360 } = (await page.getByRole("cell", { name: '"memory"' }).first().boundingBox()) ?? {};
  assert.ok(x > 0 && x + width < 360, `the value is at ${x}`);
});

scenario("a link to the Settings page carries its search", async () => {
  await using api = await startTestApi({ durability: "memory" });
  await using dashboard = await browser.open(`${api.admin.url}/#/settings?q=DURABILITY`);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await page.getByRole("row", { name: 'durability "memory"' }).waitFor();
  await page.getByRole("searchbox").fill("no such key");
  await page.getByText("No matching settings.").waitFor();
  assert.equal(new URL(page.url()).hash, "#/settings?q=no+such+key");
  assert.deepEqual(await dashboard.faults(), []);
});
