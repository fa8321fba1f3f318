import assert from "node:assert/strict";
import { startTestApi } from "../../kit/api-under-test.ts";
import { confirmDialog, dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { scenario } from "../kit/scenario.ts";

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
  await page.getByRole("link", { name: "panel", exact: true }).click();
  await page.getByRole("listitem").getByText("Plant/hall").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
});

scenario("the Messages page explains whether a client may connect", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(`${api.admin.url}/#/messages`);
  const { page } = dashboard;
  await logIn(page, api.keys.viewer);
  const form = page.getByRole("form", { name: "Why did a message not arrive?" });
  await form.getByLabel("Question").selectOption("connect");
  await form.getByLabel("Client", { exact: true }).fill("panel");
  await form.getByRole("button", { name: "Explain" }).click();
  await form.getByRole("status").getByText("A new connection is allowed").waitFor();
});

scenario("on a phone, only an operator can disconnect a client, and the details then give the reason", async () => {
  await using api = await startTestApi();
  await RawClient.connected(api.admin, 4, { clientId: "hall/1", cleanStart: false });
  for (const role of ["viewer", "operator"] as const) {
    await using dashboard = await browser.open(`${api.admin.url}/#/clients/hall%2F1`, { width: 390, height: 800 });
    const { page } = dashboard;
    await logIn(page, api.keys[role]);
    await page.locator(".detail-pane").getByText("MQTT 3.1.1").waitFor();
    const disconnect = page.getByRole("button", { name: "Disconnect", exact: true });
    assert.equal(await disconnect.count(), role === "operator" ? 1 : 0);
    if (role === "viewer") continue;
    await disconnect.click();
    await confirmDialog(page, "Disconnect");
    await page.getByText("An operator or a hook disconnected the client.").waitFor();
    assert.deepEqual([await dashboard.faults(), dashboard.errors], [[], []]);
  }
});
