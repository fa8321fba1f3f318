import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { textModule } from "../../../src/rules/fuzz/text-module.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { temporaryFolder } from "../../kit/temporary-folder.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario("the dashboard shows what a rule does, and goes back to its version from before", async () => {
  const file = join(temporaryFolder("dashboard-rules"), "hot.yaml");
  writeFileSync(file, "refuse_unless: payload < 100\n");
  writeFileSync(`${file}.previous`, "refuse_unless: payload < 10\n");
  await using api = await startTestApi({ hooks: [{ module: "akasa:rule", options: { file } }] });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await goTo(page, "Rules");
  await page.getByRole("rowheader", { name: "hot" }).waitFor();
  const client = await RawClient.connected(api.admin, 5);
  await client.publishAcked("r", "50");
  await page.getByRole("cell", { name: "r 50" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Roll back hot" }).click();
  while ((await client.publishAcked("r", "50")).reasonCode !== 0x83);
});

scenario("the dashboard checks expressions while somebody types, and tries them on live messages", async () => {
  const file = join(temporaryFolder("dashboard-rules"), "hot.yaml");
  writeFileSync(file, "filter: r\nrefuse_unless: payload < 100\n");
  await using api = await startTestApi({ hooks: [{ module: "akasa:rule", options: { file } }] });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await goTo(page, "Rules");
  await page.getByRole("button", { name: "Edit hot" }).click();
  const expressions = page.getByLabel("Definition (YAML)");
  while (!(await expressions.inputValue()).includes("payload < 100"));
  await expressions.fill("filter: r\nrefuse_unless: paylod < 10\n");
  await page
    .getByText(/hot\.yaml: line 2: refuse_unless: Unknown variable: paylod.*available: topic, levels/)
    .waitFor();
  assert.equal(await page.getByRole("button", { name: "Save" }).isDisabled(), true);

  await expressions.fill("filter: r\nrefuse_unless: payload < 10\nreason: '<b>too hot</b>'\n");
  const client = await RawClient.connected(api.admin, 5);
  const refused = page.getByRole("cell", { name: "refused (<b>too hot</b>)" }).first();
  // Nothing holds yet of what is tried.
  while (!(await refused.isVisible())) assert.equal((await client.publishAcked("r", "50")).reasonCode, 0x10);
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Save" }).click();
  while ((await client.publishAcked("r", "50")).reasonCode !== 0x83);
});

scenario("the dashboard goes on saying why expressions were not saved", async () => {
  const file = join(temporaryFolder("dashboard-unsaved"), "hot.yaml");
  writeFileSync(file, "filter: r\nrefuse_unless: payload < 100\n");
  await using api = await startTestApi({ hooks: [{ module: "akasa:rule", options: { file } }] });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  const detail = "hot.yaml: cannot be written (EROFS)";
  await page.route("**/api/v1/rules/hot/file", (route) => route.fulfill({ status: 500, json: { detail } }));
  await logIn(page, api.keys.admin);
  await goTo(page, "Rules");
  await page.getByRole("button", { name: "Edit hot" }).click();
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText(detail).waitFor();
  // When the second check is answered, the page shows what came of the first.
  for (let checks = 0; checks < 2; checks++) await page.waitForResponse("**/api/v1/rules/hot/try");
  assert.ok(await page.getByText(detail).isVisible());
});

scenario("the dashboard shows what a module in shadow makes of messages, and puts it in use", async () => {
  const folder = temporaryFolder("dashboard-shadow");
  const [wasm, shadow] = [join(folder, "guard.wasm"), join(folder, "next.wasm")];
  writeFileSync(wasm, textModule({}));
  writeFileSync(shadow, textModule({ run: "i64.const 0" }));
  await using api = await startTestApi({ hooks: [{ module: "akasa:rule", options: { wasm, shadow } }] });
  const client = await RawClient.connected(api.admin, 5);
  await client.publishAcked("r", "<i>50</i>");
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await goTo(page, "Rules");
  await page.getByRole("button", { name: "Compare guard" }).click();
  await page.getByRole("row", { name: "r <i>50</i> passed dropped" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Promote shadow guard" }).click();
  // Nobody subscribes to what goes on; what is dropped is acknowledged as a success.
  while ((await client.publishAcked("r", "1")).reasonCode !== 0);
  await page.getByRole("button", { name: "Roll back guard" }).click();
  while ((await client.publishAcked("r", "1")).reasonCode !== 0x10);
});
