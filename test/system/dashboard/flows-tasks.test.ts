import assert from "node:assert/strict";
import { startDemo } from "../../../demo/mod.ts";
import { scene } from "../../../demo/scene.ts";
import { dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario(
  "an administrator creates a flow to a new database within five clicks",
  async ({ signal }) => {
    await using database = await Postgresql.start();
    await using demo = await startDemo({ scale: "small" });
    await using dashboard = await browser.open(demo.url);
    const { page } = dashboard;
    await logIn(page, demo.keys.admin);
    const clicks = await dashboard.countClicks();
    await goTo(page, "Flows");
    await page.getByRole("link", { name: "New flow" }).click();
    await page.getByLabel("Flow name").fill("readings");
    await page.getByLabel("Topic filters 1", { exact: true }).fill(scene.flow.filter);
    await page.getByRole("radio", { name: "New connection" }).click();
    const fields = {
      "Connection name": "plant-db",
      Port: String(database.port),
      Database: "postgres",
      User: "guarded",
      Password: "it's secret",
      Table: "readings",
    };
    for (const [label, text] of Object.entries(fields)) await page.getByLabel(label, { exact: true }).fill(text);
    await page.getByRole("button", { name: "Test connection" }).click();
    await page.getByText("The connection works.").waitFor();
    await page.getByRole("region", { name: "Preview" }).getByText("received_at").first().waitFor();
    assert.deepEqual(await database.query("SELECT to_regclass('readings') AS name"), [{ name: null }]);
    assert.deepEqual(await dashboard.faults(), []);
    await page.getByRole("button", { name: "Create", exact: true }).click();
    await page.getByText("Created readings.").waitFor();
    assert.ok((await clicks()) <= 5);
    let rows: Awaited<ReturnType<Postgresql["query"]>> = [];
    while (rows.length === 0) {
      signal.throwIfAborted();
      // The table does not exist before the first write.
      rows = await database.query("SELECT topic, celsius FROM readings").catch(() => []);
    }
    assert.match(String(rows[0]?.["topic"]), /^factory\//);
    assert.ok(Number.isFinite(Number(rows[0]?.["celsius"] ?? NaN)));
    assert.deepEqual(dashboard.errors, []);
  },
  { within: 120_000 },
);
