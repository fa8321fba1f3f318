import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Locator } from "playwright-core";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { startHttpServer } from "../../kit/http-server.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { temporaryFolder } from "../../kit/temporary-folder.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario("the dashboard tries the connection of a flow, steers it, and deals with its dead letters", async () => {
  const received: string[] = [];
  let isOpen = false;
  let refusals = 0;
  await using shop = await startHttpServer(({ body }) => {
    if (!isOpen) refusals++;
    if (isOpen && body !== "") received.push(...(JSON.parse(body) as string[]));
    return { status: isOpen ? 204 : 422, body: "" };
  });
  const flows_dir = temporaryFolder("dashboard-flows");
  mkdirSync(join(flows_dir, "connections"));
  writeFileSync(join(flows_dir, "connections/shop.yaml"), JSON.stringify({ http: { url: shop.url } }));
  const flow = { from: ["r"], to: { connection: "shop", body: "text" }, queue: { messages: 10 } };
  writeFileSync(join(flows_dir, "orders.yaml"), JSON.stringify(flow));
  await using api = await startTestApi({ flows_dir });
  const client = await RawClient.connected(api.admin, 5);
  await client.publishAcked("r", "<b>warm</b>");
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.operator);
  await goTo(page, "Flows");
  await page.getByRole("button", { name: "Test connection shop" }).click();
  await page.getByText("shop: The connection works.").waitFor();

  // What is opened comes into view, also below much else.
  await page.setViewportSize({ width: 1200, height: 300 });
  await page.getByRole("button", { name: "Dead letters orders" }).click();
  const letter = page.getByRole("cell", { name: "<b>warm</b>" });
  while (((await letter.boundingBox())?.y ?? 300) >= 300);
  await page.setViewportSize({ width: 1200, height: 900 });
  assert.deepEqual(await dashboard.faults(), []);
  const refused = refusals;
  await page.getByRole("button", { name: "Retry" }).click();
  while (refusals === refused) await client.ping();
  // Refused once more, it comes back by itself.
  await page.getByRole("cell", { name: "<b>warm</b>" }).waitFor();
  isOpen = true;
  await page.getByRole("button", { name: "Retry" }).click();
  await page.getByText("No dead letters.").waitFor();
  while (received.length === 0) await client.ping();
  assert.deepEqual(received, ["<b>warm</b>"]);

  await page.getByRole("button", { name: "Pause orders" }).click();
  await page.getByRole("cell", { name: "Paused" }).waitFor();
  for (let count = 0; count < 8; count++) await client.publishAcked("r", "x");
  await page.getByRole("cell", { name: "80 % full" }).waitFor();
  await goTo(page, "Overview");
  await page.getByText("A flow's queue is almost full.").waitFor();

  isOpen = false;
  await goTo(page, "Flows");
  await page.getByRole("button", { name: "Resume orders" }).click();
  await page.getByRole("button", { name: "Dead letters orders" }).click();
  page.once("dialog", (dialog) => void dialog.accept());
  await page.getByRole("button", { name: "Delete" }).click();
  await page.getByText("No dead letters.").waitFor();
  assert.equal(received.length, 1);

  isOpen = true;
  while (!(await page.getByRole("cell", { name: "/s)" }).isVisible())) await client.publishAcked("r", "x");
});

scenario("the dashboard shows an invalid flow, and moves an orphaned queue", async () => {
  const flows_dir = temporaryFolder("dashboard-orphan");
  for (const id of ["a", "b"]) writeFileSync(join(flows_dir, `${id}.yaml`), `from: [${id}]\nto: {}\npaused: true`);
  writeFileSync(join(flows_dir, "broken.yaml"), "form: [r]\n");
  await using api = await startTestApi({ flows_dir });
  await (await RawClient.connected(api.admin, 5)).publishAcked("a", "kept");
  while (!JSON.stringify(await api.json("/flows")).includes('"queuedMessages":1'));
  rmSync(join(flows_dir, "a.yaml"));
  await using dashboard = await browser.open(`${api.admin.url}/#flows`);
  await logIn(dashboard.page, api.keys.operator);
  await dashboard.page.getByRole("cell", { name: /^Invalid file: .*form/ }).waitFor();
  await dashboard.page.getByLabel("Target flow a").selectOption("b");
  await dashboard.page.getByRole("button", { name: "Move queue a" }).click();
  await dashboard.page.getByRole("row", { name: /^b This broker Paused 0 1 / }).waitFor();
});

scenario("the dashboard tries another text of a flow on live messages, and uses it when it is saved", async () => {
  const flows_dir = temporaryFolder("dashboard-flow-text");
  const flow = (limit: number): string =>
    `from: ["r"]\nsteps: [{ where: payload > ${limit} }, { select: { n: payload } }]\nto: { topic: "'out'" }\n`;
  writeFileSync(join(flows_dir, "large.yaml"), flow(100));
  await using api = await startTestApi({ flows_dir });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await goTo(page, "Flows");
  await page.getByRole("button", { name: "Edit large" }).click();
  const text = page.getByLabel("Definition (YAML)");
  while (!(await text.inputValue()).includes("payload > 100"));
  await text.fill(flow(10).replace("payload >", "paylod >"));
  await page
    .getByText(/large\.yaml: line \d+: steps\.0\.where: Unknown variable: paylod.*available: topic, levels/)
    .waitFor();
  await text.fill(flow(10));
  const [client, subscriber] = [await RawClient.connected(api.admin, 5), await RawClient.connected(api.admin, 5)];
  await subscriber.subscribe("out");
  const result = page.getByText('→ {"payload":{"n":50},"topic":"out"}').first();
  while (!(await result.isVisible())) await client.publishAcked("r", "50");
  await text.fill(flow(10).replace("n: payload", "n: payload.missing"));
  await page.getByText("steps.1.select: no output").first().waitFor();
  await text.fill(flow(10));
  await result.waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Save" }).click();
  let payload = "";
  void subscriber.receive({ within: 20_000 }).then((message) => (payload = message.payload.toString()));
  while (payload === "") await client.publishAcked("r", "51");
  // What was only tried has not been published.
  assert.equal(payload, '{"n":51}');
});

scenario("Escape closes the editor of a flow, gives the focus back, and asks before a change is lost", async () => {
  const flows_dir = temporaryFolder("dashboard-escape");
  writeFileSync(join(flows_dir, "orders.yaml"), `from: ["r"]\nto: { topic: "'out'" }\n`);
  await using api = await startTestApi({ flows_dir });
  await using dashboard = await browser.open(`${api.admin.url}/#flows`);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  const edit = page.getByRole("button", { name: "Edit orders" });
  const text = page.getByLabel("Definition (YAML)");
  const hasFocus = (element: Locator): Promise<boolean> =>
    element.evaluate((node) => node === node.ownerDocument.activeElement);
  await edit.click();
  while (!(await hasFocus(text)));
  await page.keyboard.press("Escape");
  await text.waitFor({ state: "detached" });
  assert.ok(await hasFocus(edit));

  await page.keyboard.press("Enter");
  while (!(await hasFocus(text)));
  await page.keyboard.type("# mine");
  const questions: string[] = [];
  page.once("dialog", (dialog) => {
    questions.push(dialog.message());
    void dialog.dismiss();
  });
  await page.keyboard.press("Escape");
  assert.match(await text.inputValue(), /# mine/);
  assert.deepEqual(questions, ["Close without saving the changes?"]);
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Saved and active.").waitFor();
  await text.press("Escape");
  await text.waitFor({ state: "detached" });
});

scenario("what is not saved yet is still there after a look at other texts and pages", async () => {
  const folder = temporaryFolder("dashboard-drafts");
  const [flows_dir, file] = [join(folder, "flows"), join(folder, "access.acl")];
  mkdirSync(flows_dir);
  for (const name of ["one", "two"])
    writeFileSync(join(flows_dir, `${name}.yaml`), `from: ["r"]\nto: { topic: "'out'" }\n`);
  writeFileSync(file, "allow all #\n");
  await using api = await startTestApi({ flows_dir, acl: { file } });
  await using dashboard = await browser.open(`${api.admin.url}/#flows`);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  const text = page.getByLabel("Definition (YAML)");
  const edit = async (name: string, wanted: RegExp): Promise<void> => {
    await page.getByRole("button", { name: `Edit ${name}` }).click();
    while (!wanted.test(await text.inputValue()));
  };
  await edit("one", /^from/);
  await text.fill("# mine");
  await edit("two", /^from/);
  await goTo(page, "Access");
  const rules = page.getByLabel(/One rule per line/);
  while ((await rules.inputValue()) === "");
  await rules.fill("# my rules");
  await goTo(page, "Flows");
  await edit("one", /^# mine$/);
  await goTo(page, "Access");
  while ((await rules.inputValue()) !== "# my rules");
});

scenario("the dashboard takes a file in the place of one that is too large to be shown", async () => {
  const flows_dir = temporaryFolder("dashboard-large-flow");
  const flow = `from: ["r"]\nto: { topic: "'out'" }\n`;
  writeFileSync(join(flows_dir, "large.yaml"), `${flow}${"# long\n".repeat(160_000)}`);
  await using api = await startTestApi({ flows_dir });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await goTo(page, "Flows");
  await page.getByRole("button", { name: "Edit large" }).click();
  await page.getByText("is larger than 1 MiB and cannot be displayed").waitFor();
  const file = { name: "small.yaml", mimeType: "application/yaml", buffer: Buffer.from(`# small\n${flow}`) };
  await page.getByLabel("Upload a replacement file").setInputFiles(file);
  const text = page.getByLabel("Definition (YAML)");
  while (!(await text.inputValue()).startsWith("# small"));
  assert.deepEqual(await dashboard.faults(), []);
});
