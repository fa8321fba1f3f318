import assert from "node:assert/strict";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario("the first page says why a message did not arrive, and each client's page what it subscribes to", async () => {
  await using api = await startTestApi();
  const panel = await RawClient.connected(api.admin, 5, { clientId: "panel" });
  await panel.subscribe("Plant/hall");
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.operator);
  await page.getByLabel("Client", { exact: true }).fill("panel");
  await page.getByLabel("Topic", { exact: true }).fill("plant/hall");
  await page.getByRole("button", { name: "Explain" }).click();
  await page.getByText("they differ in case").waitFor();
  await page.getByRole("button", { name: "中文" }).click();
  await page.getByText("订阅 Plant/hall 不匹配此主题：大小写不同。").waitFor();
  await page.getByRole("button", { name: "English" }).click();
  await goTo(page, "Clients");
  await page.getByLabel("Search client, user or address").fill("PAN");
  await page.getByRole("button", { name: "Details panel" }).click();
  await page.getByRole("listitem").getByText("Plant/hall").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
});
