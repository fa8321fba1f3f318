import assert from "node:assert/strict";
import { startDemo } from "../../../demo/mod.ts";
import { confirmDialog, dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { MqttJs } from "../mqttjs-client.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario(
  "task: add a user, and connect as that user",
  async () => {
    await using demo = await startDemo({ scale: "small" });
    await using dashboard = await browser.open(demo.url);
    const { page } = dashboard;
    await logIn(page, demo.keys.admin);
    const clicks = await dashboard.countClicks();
    const add = async (password: string): Promise<void> => {
      await page.getByRole("button", { name: "Add user" }).click();
      await page.getByLabel("User name", { exact: true }).fill("ann");
      await page.getByLabel("Password", { exact: true }).fill(password);
      await confirmDialog(page, "Add");
    };
    await goTo(page, "Access");
    await add("first");
    await page.getByRole("rowheader", { name: "ann", exact: true }).waitFor();
    assert.ok((await clicks()) <= 5);
    assert.deepEqual(dashboard.errors, []);

    await add("second");
    await page.getByRole("alert").getByText("The user ann already exists.").waitFor();
    assert.deepEqual(await dashboard.faults(), []);
    await using _client = await MqttJs.connected(demo, 5, { username: "ann", password: "first" });
  },
  { within: 120_000 },
);
