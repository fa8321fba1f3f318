import assert from "node:assert/strict";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario("the dashboard deletes thousands of retained messages at once, and says how many", async () => {
  await using api = await startTestApi();
  for (let number = 0; number < 2500; number++) {
    await api.admin.broker.publish({ topic: `state/${number}`, payload: "on", retain: true });
  }
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.operator);
  await goTo(page, "Topics");
  await page.getByLabel("Topic filter").fill("state/#");
  await page.getByRole("button", { name: "Show" }).last().click();
  page.once("dialog", (dialog) => void dialog.accept());
  await page.getByRole("button", { name: "Delete all matching" }).click();
  await page.getByText("Deleted: 2,500").waitFor();
  assert.equal(((await api.json("/retained?filter=state/%23"))["items"] as unknown[]).length, 0);
});
