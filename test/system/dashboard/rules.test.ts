import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { textModule } from "../../fixtures/rules/text-module.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { confirmDialog, dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { temporaryFolder } from "../../kit/temporary-folder.ts";
import { scenario } from "../kit/scenario.ts";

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
  await page.getByRole("link", { name: "hot" }).click();
  const client = await RawClient.connected(api.admin, 5);
  await client.publishAcked("r", "50");
  // The pane reads the rule's file at any time, which must not use up the sample.
  for (const part of ["definition", "expressions"]) assert.equal((await api.request(`/rules/hot/${part}`)).status, 200);
  await page.getByText("r 50").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Roll back" }).click();
  await confirmDialog(page, "Roll back");
  while ((await client.publishAcked("r", "50")).reasonCode !== 0x83);
});

scenario("the dashboard checks expressions while the user types, and tries them on live messages", async () => {
  const file = join(temporaryFolder("dashboard-rules"), "hot.yaml");
  writeFileSync(file, "filter: r\nrefuse_unless: payload < 100\n");
  await using api = await startTestApi({ hooks: [{ module: "akasa:rule", options: { file } }] });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await goTo(page, "Rules");
  await page.getByRole("link", { name: "hot" }).click();
  await page.getByRole("link", { name: "Edit" }).click();
  await page.getByRole("link", { name: "YAML" }).click();
  const expressions = page.getByLabel("Definition (YAML)");
  await expressions.getByText("payload < 100").waitFor();
  await expressions.fill("filter: r\nrefuse_unless: paylod < 10\n");
  await page
    .getByText(/hot\.yaml: line 2: refuse_unless: Unknown variable: paylod.*available: topic, levels/)
    .waitFor();
  assert.equal(await page.getByRole("button", { name: "Save" }).isDisabled(), true);

  await expressions.fill("filter: r\nrefuse_unless: payload < 10\nreason: '<b>too hot</b>'\n");
  const client = await RawClient.connected(api.admin, 5);
  const refused = page.getByText("Refused <b>too hot</b>").first();
  // Nothing holds yet of what is tried.
  while (!(await refused.isVisible())) assert.equal((await client.publishAcked("r", "50")).reasonCode, 0x10);
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Save" }).click();
  while ((await client.publishAcked("r", "50")).reasonCode !== 0x83);
});

scenario("the dashboard keeps showing why expressions were not saved", async () => {
  const file = join(temporaryFolder("dashboard-unsaved"), "hot.yaml");
  writeFileSync(file, "filter: r\nrefuse_unless: payload < 100\n");
  await using api = await startTestApi({ hooks: [{ module: "akasa:rule", options: { file } }] });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  const detail = "hot.yaml: cannot be written (EROFS)";
  await page.route("**/api/v1/rules/hot/definition", (route) =>
    route.request().method() === "PUT" ? route.fulfill({ status: 500, json: { detail } }) : route.continue(),
  );
  await logIn(page, api.keys.admin);
  await goTo(page, "Rules");
  await page.getByRole("link", { name: "hot" }).click();
  await page.getByRole("link", { name: "Edit" }).click();
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText(detail).waitFor();
  // When the second check is answered, the page shows what came of the first.
  for (let checks = 0; checks < 2; checks++) await page.waitForResponse("**/api/v1/rules/try");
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
  await page.getByRole("link", { name: "guard" }).click();
  await page.getByRole("row", { name: "r <i>50</i> passed dropped" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Promote shadow" }).click();
  // Accepted messages have no subscribers; dropped messages are acknowledged as a success.
  while ((await client.publishAcked("r", "1")).reasonCode !== 0);
  await page.getByRole("button", { name: "Roll back" }).click();
  await confirmDialog(page, "Roll back");
  while ((await client.publishAcked("r", "1")).reasonCode !== 0x10);
});

scenario("the empty Rules page leads to a form that creates a rule, which can be deleted again", async () => {
  await using api = await startTestApi({ rules_dir: temporaryFolder("dashboard-new-rule") });
  await using dashboard = await browser.open(`${api.admin.url}/#/rules`, { width: 390, height: 800 });
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await page.getByRole("link", { name: "New rule" }).click();
  await page.getByLabel("Rule name").fill("limit");
  await page.getByLabel("Refuse unless").fill("payload < 10");
  assert.deepEqual(await dashboard.faults(), []);
  await confirmDialog(page, "Create");
  await page.getByText("Created limit.").waitFor();
  const client = await RawClient.connected(api.admin, 5);
  assert.equal((await client.publishAcked("r", "50")).reasonCode, 0x83);
  await page.getByRole("button", { name: "Delete" }).click();
  await confirmDialog(page, "Delete");
  await page.getByText("No rules yet").waitFor();
});

scenario("the dashboard adds a module, and replaces it", async () => {
  await using api = await startTestApi({ rules_dir: temporaryFolder("dashboard-new-module") });
  await using dashboard = await browser.open(`${api.admin.url}/#/rules`);
  const { page } = dashboard;
  const fileOf = (run: string) => ({
    name: "rule.wasm",
    mimeType: "application/wasm",
    buffer: Buffer.from(textModule({ run })),
  });
  await logIn(page, api.keys.admin);
  await page.getByRole("link", { name: "Add module" }).click();
  await page.getByLabel("Rule name").fill("guard");
  await page.getByLabel("Topic filter").fill("r");
  await page.getByLabel("WebAssembly module").setInputFiles(fileOf("i64.const 0"));
  assert.deepEqual(await dashboard.faults(), []);
  await confirmDialog(page, "Add");
  await page.getByLabel("Replace the module").waitFor();
  const client = await RawClient.connected(api.admin, 5);
  assert.equal((await client.publishAcked("r", "1")).reasonCode, 0);
  await page.getByLabel("Replace the module").setInputFiles(fileOf("i64.const -1"));
  while ((await client.publishAcked("r", "1")).reasonCode !== 0x10);
});

scenario("the dashboard adds a model, and shows its inputs and outputs", async () => {
  await using api = await startTestApi({ rules_dir: temporaryFolder("dashboard-new-model") });
  await using dashboard = await browser.open(`${api.admin.url}/#/rules`);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await page.getByRole("link", { name: "Add model" }).click();
  await page.getByLabel("Rule name").fill("worn");
  await page.getByLabel("Topic filter").fill("r");
  await page.getByLabel("ONNX model").setInputFiles(join(import.meta.dirname, "../../fixtures/models/double.onnx"));
  await page.getByPlaceholder("payload.samples").fill("x=payload");
  await page.getByLabel("Drop unless").fill("output[0] >= 4");
  assert.deepEqual(await dashboard.faults(), []);
  await confirmDialog(page, "Add");
  await page.getByText("x float32[?, 2] -> y float32[?, 2]").waitFor();
  const client = await RawClient.connected(api.admin, 5);
  assert.equal((await client.publishAcked("r", "[1,0]")).reasonCode, 0);
  assert.equal((await client.publishAcked("r", "[2,0]")).reasonCode, 0x10);
});
