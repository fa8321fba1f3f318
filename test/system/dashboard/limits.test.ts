import assert from "node:assert/strict";
import mqtt from "mqtt";
import { startTestApi } from "../../kit/api-under-test.ts";
import { confirmDialog, dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { scenario } from "../kit/scenario.ts";
import { freePorts, UserFolder } from "../kit/user-folder.ts";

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

scenario("the Limits page shows a configured limit, and the client that it throttles", async () => {
  using folder = new UserFolder();
  await using broker = await folder.start([], [...freePorts, "AKASA_MAX_MESSAGES_PER_SECOND=1"]);
  await using dashboard = await browser.open(await broker.link());
  const { page } = dashboard;
  await goTo(page, "Limits");
  await page.getByText("max_messages_per_second").waitFor();
  await page.getByText("No client is throttled now.").waitFor();
  const target = { host: broker.host, port: broker.port, reconnectPeriod: 0 };
  const bystander = await mqtt.connectAsync({ ...target, clientId: "bystander" });
  const flooder = await mqtt.connectAsync({ ...target, clientId: "flooder" });
  flooder.on("error", () => flooder.end(true));
  for (let count = 0; count < 100; count++) flooder.publish("flood", "");
  await page.getByRole("row", { name: /flooder.*Throttled/ }).waitFor();
  assert.equal(await page.getByText("bystander").count(), 0);
  await Promise.all([flooder.endAsync(true), bystander.endAsync()]);
});
