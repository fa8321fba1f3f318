import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before } from "node:test";
import type { Locator, Page } from "playwright-core";
import { buildDashboard } from "../../scripts/build-dashboard.ts";
import { createConfig } from "../../src/config/mod.ts";
import { textModule } from "../../src/rules/fuzz/text-module.ts";
import { type Admin, startAdmin } from "../../src/http/mod.ts";
import { startTestApi, type TestApi } from "../kit/api-under-test.ts";
import { DashboardBrowser } from "../kit/dashboard-page.ts";
import { startHttpServer } from "../kit/http-server.ts";
import { oneMachine, TestCluster } from "./cluster-processes.ts";
import { scenario } from "./scenario.ts";
import { RawClient } from "../kit/raw-client.ts";
import { temporaryFolder } from "../kit/temporary-folder.ts";
import { browseTenants } from "./dashboard-tenants.ts";

// The HTTP listener serves the files that are there when it opens.
before(buildDashboard);

// One for all: to start it takes longer than most of what is tried in it.
const browser = new DashboardBrowser();
after(() => browser[Symbol.asyncDispose]());

async function logIn(page: Page, key: string): Promise<void> {
  await page.getByLabel("API key").fill(key);
  await page.getByRole("button", { name: "Log in" }).click();
}

scenario(
  "the dashboard shows what the broker does, on each page without an error or a fault of accessibility",
  async () => {
    await using api = await startTestApi();
    const meter = await RawClient.connected(api.admin, 5, { clientId: "<b>meter</b>" });
    await meter.subscribe("plant/#");
    await using dashboard = await browser.open(api.admin.url);
    const { page } = dashboard;
    await logIn(page, api.keys.admin);
    await page.getByText("All systems healthy.").or(page.getByRole("status").getByText("since")).first().waitFor();
    assert.deepEqual(await dashboard.faults(), []);

    await page.getByRole("link", { name: "Clients" }).click();
    await page.getByRole("rowheader", { name: "<b>meter</b>" }).waitFor();
    assert.deepEqual(await dashboard.faults(), []);

    await page.getByRole("button", { name: "Trace <b>meter</b>" }).click();
    await page.getByText("No events since").waitFor();
    await meter.publishAcked("plant/own", "<i>42</i>");
    await page.getByRole("cell", { name: "<i>42</i>" }).first().waitFor();
    await meter.receive();

    await page.getByRole("link", { name: "Messages" }).click();
    await page.getByLabel("Topic", { exact: true }).fill("plant/hall");
    await page.getByLabel("Payload").fill("warm");
    await page.getByRole("button", { name: "Publish" }).click();
    await page.getByText("Sent to subscribers.").waitFor();
    assert.equal((await meter.receive()).payload.toString(), "warm");
    assert.deepEqual(await dashboard.faults(), []);

    await page.getByRole("link", { name: "Topics" }).click();
    await page.getByLabel("Topic", { exact: true }).fill("plant/hall");
    await page.getByRole("button", { name: "Show" }).first().click();
    await page.getByRole("rowheader", { name: "<b>meter</b>" }).waitFor();
    assert.deepEqual(await dashboard.faults(), []);

    page.once("dialog", (dialog) => void dialog.accept());
    await page.getByRole("link", { name: "Clients" }).click();
    await page.getByRole("button", { name: "Disconnect <b>meter</b>" }).click();
    await page.getByRole("link", { name: "Events" }).click();
    await page.getByRole("cell", { name: "Disconnected", exact: true }).waitFor();
    assert.deepEqual(await dashboard.faults(), []);
    // What the broker is not set up for is no error either.
    await page.getByRole("link", { name: "Access" }).click();
    await page.getByText("set this configuration key: acl.file").waitFor();
    await page.getByRole("link", { name: "Nodes" }).click();
    await page.getByText("This broker is not part of a cluster.").waitFor();
    assert.deepEqual(dashboard.errors, []);
  },
);

scenario("the dashboard explains a denial, changes the rule behind it, and shuts a client out", async () => {
  const folder = temporaryFolder("dashboard-access");
  const [file, password_file] = [join(folder, "access.acl"), join(folder, "passwords")];
  writeFileSync(file, "deny publish garden/#\nallow all #\n");
  writeFileSync(password_file, "");
  const auth = { enable: true, allow_anonymous: true, password_file };
  await using api = await startTestApi({ acl: { file }, auth, bans_file: join(folder, "bans") });
  const client = await RawClient.connected(api.admin, 5, { clientId: "<b>pump</b>" });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await page.getByRole("link", { name: "Access" }).click();
  await page.getByLabel("Question").selectOption("May the client publish?");
  await page.getByLabel("Client", { exact: true }).fill("<b>pump</b>");
  await page.getByLabel("Topic", { exact: true }).fill("garden/pump");
  await page.getByRole("button", { name: "Explain" }).click();
  await page.getByRole("status").getByText("access.acl:1 denies it: deny publish garden/#").waitFor();

  await page.getByLabel("One rule per line").fill("allow all #\n");
  await page.getByRole("button", { name: "Save" }).last().click();
  await page.getByText("The rules are in effect").waitFor();
  assert.equal((await client.publishAcked("garden/pump", "on")).reasonCode, 0x10);

  await page.getByLabel("User", { exact: true }).fill("ann");
  await page.getByLabel("Password").fill("secret");
  await page.getByRole("button", { name: "Save" }).first().click();
  await page.getByRole("button", { name: "Delete ann" }).waitFor();

  await page.getByLabel("Name").fill("<b>pump</b>");
  await page.getByRole("button", { name: "Ban", exact: true }).click();
  await client.expectDisconnect(0x98);
  await page.getByRole("button", { name: "Unban <b>pump</b>" }).click();
  await page.getByText("No bans.").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
});

scenario("the dashboard lets in again whoever is shut out, however many there are", async () => {
  const bans_file = join(temporaryFolder("dashboard-bans"), "bans");
  const names = Array.from({ length: 150 }, (_, index) => `pump-${index + 100}`);
  writeFileSync(bans_file, names.map((name) => `client ${name}\n`).join(""));
  await using api = await startTestApi({ bans_file });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.operator);
  await page.getByRole("link", { name: "Access" }).click();
  await page.getByRole("button", { name: "More" }).click();
  await page.getByRole("button", { name: "Unban pump-249" }).click();
  await page.getByRole("button", { name: "More" }).click();
  await page.getByRole("button", { name: "Unban pump-248" }).waitFor();
  assert.equal(await page.getByRole("button", { name: "Unban pump-249" }).count(), 0);
});

scenario("the first page says at once what is not well, also what began before it was opened", async () => {
  await using api = await startTestApi({ max_in_mem_pending_messages: 1 });
  // The broker notes its metrics every ten seconds.
  const noted = async (): Promise<boolean> => {
    const { values } = (await api.json("/metrics?names=akasa_messages_dropped_total")) as {
      readonly values: Readonly<Record<string, readonly (number | null)[]>>;
    };
    return values["akasa_messages_dropped_total"]?.includes(0) === true;
  };
  while (!(await noted()));
  const panel = await RawClient.connected(api.admin, 4, { clientId: "panel", cleanStart: false });
  await panel.subscribe("plant/#", { qos: 1 });
  await panel.disconnect();
  for (const payload of ["1", "2", "3"]) await api.admin.broker.publish({ topic: "plant/hall", payload, qos: 1 });
  await api.request("/rates/client/panel", { method: "DELETE" });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.viewer);
  await page.getByRole("status").getByText("Messages are being dropped").waitFor();
  await page.getByRole("link", { name: "Events" }).click();
  await page.getByRole("cell", { name: "changed over HTTP" }).waitFor();
});

scenario("the first page says since when something lasts, however long it is open", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.viewer);
  await page.getByRole("link", { name: "Clients" }).waitFor();
  // Seconds pass as fast as the test says.
  await page.addInitScript(`
    const began = Date.now();
    let second = 0;
    globalThis.EventSource = class extends EventTarget {
      constructor() {
        super();
        queueMicrotask(() => this.dispatchEvent(new Event("open")));
        globalThis.pass = (seconds, delay) => {
          for (const end = second + seconds; second < end; second++) {
            const values = { 'akasa_shard_loop_delay_max_seconds{shard="0"}': delay };
            const data = JSON.stringify({ time: new Date(began + second * 1000).toISOString(), values });
            this.dispatchEvent(new MessageEvent("metrics", { data }));
          }
        };
      }
      close() {}
    };
  `);
  await page.reload();
  await page.getByRole("link", { name: "Clients" }).waitFor();
  await page.evaluate("pass(10, 0); pass(10, 1)");
  const trouble = page.getByRole("status").getByRole("listitem");
  const told = await trouble.innerText();
  assert.match(told, /\(since \d/);
  await page.evaluate("pass(400, 1)");
  await page.getByRole("link", { name: "Clients" }).click();
  await page.evaluate("pass(400, 1)");
  await page.getByRole("link", { name: "Overview" }).click();
  assert.equal(await trouble.innerText(), told);
});

scenario("a page that does not learn what the broker is set up for says so, and asks again", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await page.getByLabel("API key").fill(api.keys.admin);
  // The first page asks as well.
  const answered = page.waitForResponse("**/api/v1/node");
  await page.getByRole("button", { name: "Log in" }).click();
  await answered;
  for (const [name, text] of [
    ["Nodes", "This broker is not part of a cluster."],
    ["Access", "set this configuration key: acl.file"],
  ] as const) {
    const detail = "too much is to be done";
    await page.route("**/api/v1/node", (route) => route.fulfill({ status: 503, json: { detail } }), { times: 1 });
    await page.getByRole("link", { name }).click();
    await page.getByRole("alert").getByText(detail).waitFor();
    await page.getByText(text).waitFor();
  }
});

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
  await page.getByRole("link", { name: "Clients" }).click();
  await page.getByLabel("Search client, user or address").fill("PAN");
  await page.getByRole("button", { name: "Details panel" }).click();
  await page.getByRole("listitem").getByText("Plant/hall").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
});

scenario("the dashboard deletes thousands of retained messages at once, and says how many", async () => {
  await using api = await startTestApi();
  for (let number = 0; number < 2500; number++) {
    await api.admin.broker.publish({ topic: `state/${number}`, payload: "on", retain: true });
  }
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.operator);
  await page.getByRole("link", { name: "Topics" }).click();
  await page.getByLabel("Topic filter").fill("state/#");
  await page.getByRole("button", { name: "Show" }).last().click();
  page.once("dialog", (dialog) => void dialog.accept());
  await page.getByRole("button", { name: "Delete all matching" }).click();
  await page.getByText("Deleted: 2,500").waitFor();
  assert.equal(((await api.json("/retained?filter=state/%23"))["items"] as unknown[]).length, 0);
});

scenario("the dashboard limits a client, shows that it is held back, and lets it go on", async () => {
  await using api = await startTestApi();
  // A name that no URL can have as it is.
  const client = await RawClient.connected(api.admin, 5, { clientId: ".." });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.operator);
  await page.getByRole("link", { name: "Limits" }).click();
  await page.getByText("No rate limits.").waitFor();
  await page.getByLabel("Name").fill("..");
  await page.getByLabel("Messages in").fill("1");
  await page.getByRole("button", { name: "Set limits" }).click();
  await page.getByRole("rowheader", { name: ".." }).waitFor();
  for (let count = 0; count < 100; count++) client.publish("t", "x");
  await page.getByRole("cell", { name: "throttled" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Remove .." }).click();
  await page.getByText("No rate limits.").waitFor();
  await client.ping();
});

scenario("the dashboard speaks Chinese and fits a phone", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(api.admin.url, { width: 360, height: 740 });
  const { page } = dashboard;
  await page.getByRole("button", { name: "中文" }).click();
  await page.getByLabel("API 密钥").fill(api.keys.viewer);
  await page.getByRole("button", { name: "登录" }).click();
  await page.getByRole("link", { name: "客户端" }).waitFor();
  assert.equal(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), true);
  const topic = "t".repeat(60_000);
  await api.admin.broker.publish({ topic });
  await page.getByRole("link", { name: "主题" }).click();
  await page.getByRole("button", { name: topic }).waitFor();
  assert.equal(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), true);
  assert.deepEqual(await dashboard.faults(), []);
});

scenario(
  "the dashboard offers a viewer nothing that only others may do, and a phone shows which page it is",
  async () => {
    const folder = temporaryFolder("dashboard-viewer");
    const [file, rule, flows_dir] = [join(folder, "access.acl"), join(folder, "guard.yaml"), join(folder, "flows")];
    writeFileSync(file, "allow all #\n");
    writeFileSync(rule, "refuse_unless: topic != 'none'\n");
    mkdirSync(flows_dir);
    writeFileSync(join(flows_dir, "orders.yaml"), `from: ["orders"]\nto: { topic: "'out'" }\n`);
    const hooks = [{ module: "akasa:rule", options: { file: rule } }];
    await using api = await startTestApi({ acl: { file }, bans_file: join(folder, "bans"), flows_dir, hooks });
    const client = await RawClient.connected(api.admin, 5, { clientId: "meter" });
    await client.publishAcked("state", "1", { retain: true });
    /** What can be pressed on each page. */
    const buttonsOf = async (role: "viewer" | "admin"): Promise<Record<string, string[]>> => {
      await using dashboard = await browser.open(api.admin.url, { width: 360, height: 740 });
      const { page } = dashboard;
      await logIn(page, api.keys[role]);
      const found: Record<string, string[]> = {};
      for (const [name, shown] of [
        ["Clients", page.getByRole("rowheader", { name: "meter" })],
        ["Access", page.getByText("No bans.")],
        ["Limits", page.getByRole("heading", { name: "Limits" })],
        ["Rules", page.getByRole("rowheader", { name: "guard" })],
        ["Flows", page.getByRole("rowheader", { name: "orders" })],
      ] as const) {
        await page.goto(`${api.admin.url}/#${name.toLowerCase()}`);
        await shown.first().waitFor();
        const buttons = await page.getByRole("main").getByRole("button").all();
        found[name] = await Promise.all(
          buttons.map(async (button) => (await button.getAttribute("aria-label")) ?? (await button.innerText())),
        );
        const { x = -1, width = 0 } = (await page.getByRole("link", { name, exact: true }).boundingBox()) ?? {};
        assert.ok(x >= 0 && x + width <= 360, `${name} is at ${x}`);
        // The first page's link is taken for one to the content, since it begins with # and is out of sight.
        const faults = (await dashboard.faults()).filter((fault) => !fault.startsWith("skip-link"));
        assert.deepEqual(faults, []);
      }
      assert.deepEqual(dashboard.errors, []);
      return found;
    };
    assert.deepEqual(await buttonsOf("viewer"), {
      Clients: ["Details meter"],
      Access: ["Explain"],
      Limits: [],
      Rules: [],
      Flows: [],
    });
    const all = await buttonsOf("admin");
    assert.ok(all["Clients"]?.includes("Disconnect meter") && all["Flows"]?.includes("Pause orders"));
  },
);

scenario(
  "a viewer who opens the settings by their address reads why they are not shown, and nothing else",
  async () => {
    await using api = await startTestApi();
    await using dashboard = await browser.open(`${api.admin.url}/#settings`);
    const { page } = dashboard;
    await logIn(page, api.keys.viewer);
    await page.getByText("the admin role is required").waitFor();
    assert.equal(await page.getByRole("main").locator("input").count(), 0);
  },
);

scenario("a phone shows settings beside their values", async () => {
  await using api = await startTestApi({ durability: "memory" });
  await using dashboard = await browser.open(`${api.admin.url}/#settings`, { width: 360, height: 740 });
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  const { x = 0, width = 360 } = (await page.getByRole("cell", { name: '"memory"' }).first().boundingBox()) ?? {};
  assert.ok(x > 0 && x + width < 360, `the value is at ${x}`);
});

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
  await page.getByRole("link", { name: "Flows" }).click();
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
  await page.getByRole("link", { name: "Overview" }).click();
  await page.getByText("A flow's queue is almost full.").waitFor();

  isOpen = false;
  await page.getByRole("link", { name: "Flows" }).click();
  await page.getByRole("button", { name: "Resume orders" }).click();
  await page.getByRole("button", { name: "Dead letters orders" }).click();
  page.once("dialog", (dialog) => void dialog.accept());
  await page.getByRole("button", { name: "Delete" }).click();
  await page.getByText("No dead letters.").waitFor();
  assert.equal(received.length, 1);

  isOpen = true;
  while (!(await page.getByRole("cell", { name: "/s)" }).isVisible())) await client.publishAcked("r", "x");
});

scenario("the dashboard shows what a rule does, and goes back to its version from before", async () => {
  const file = join(temporaryFolder("dashboard-rules"), "hot.yaml");
  writeFileSync(file, "refuse_unless: payload < 100\n");
  writeFileSync(`${file}.previous`, "refuse_unless: payload < 10\n");
  await using api = await startTestApi({ hooks: [{ module: "akasa:rule", options: { file } }] });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await page.getByRole("link", { name: "Rules" }).click();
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
  await page.getByRole("link", { name: "Rules" }).click();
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
  await page.getByRole("link", { name: "Rules" }).click();
  await page.getByRole("button", { name: "Edit hot" }).click();
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText(detail).waitFor();
  // When the second check is answered, the page shows what came of the first.
  for (let checks = 0; checks < 2; checks++) await page.waitForResponse("**/api/v1/rules/hot/try");
  assert.ok(await page.getByText(detail).isVisible());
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
  await page.getByRole("link", { name: "Flows" }).click();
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
  await page.getByRole("link", { name: "Access" }).click();
  const rules = page.getByLabel(/One rule per line/);
  while ((await rules.inputValue()) === "");
  await rules.fill("# my rules");
  await page.getByRole("link", { name: "Flows" }).click();
  await edit("one", /^# mine$/);
  await page.getByRole("link", { name: "Access" }).click();
  while ((await rules.inputValue()) !== "# my rules");
});

scenario("what is typed while a text is being saved is not taken for saved", async () => {
  const file = join(temporaryFolder("dashboard-typing"), "access.acl");
  writeFileSync(file, "allow all #\n");
  await using api = await startTestApi({ acl: { file } });
  await using dashboard = await browser.open(`${api.admin.url}/#access`);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  const rules = page.getByLabel(/One rule per line/);
  while ((await rules.inputValue()) === "");
  await rules.fill("allow all one");
  const isAsked = Promise.withResolvers<void>();
  const mayGoOn = Promise.withResolvers<void>();
  await page.route("**/api/v1/access", async (route) => {
    isAsked.resolve();
    await mayGoOn.promise;
    await route.continue();
  });
  const save = page.getByRole("button", { name: "Save" }).last();
  await save.click();
  await isAsked.promise;
  await rules.fill("allow all two");
  const answered = page.waitForResponse("**/api/v1/access");
  mayGoOn.resolve();
  await answered;
  await page.getByRole("link", { name: "Events" }).click();
  await page.getByRole("link", { name: "Access" }).click();
  while ((await rules.inputValue()) !== "allow all two");
  // As a change of what was saved before, which nobody else has changed.
  await save.click();
  await page.getByText("Saved. The rules are in effect.").waitFor();
  assert.equal(readFileSync(file, "utf8"), "allow all two");
});

scenario("the dashboard takes a file in the place of one that is too large to be shown", async () => {
  const flows_dir = temporaryFolder("dashboard-large-flow");
  const flow = `from: ["r"]\nto: { topic: "'out'" }\n`;
  writeFileSync(join(flows_dir, "large.yaml"), `${flow}${"# long\n".repeat(160_000)}`);
  await using api = await startTestApi({ flows_dir });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await page.getByRole("link", { name: "Flows" }).click();
  await page.getByRole("button", { name: "Edit large" }).click();
  await page.getByText("is larger than 1 MiB and cannot be displayed").waitFor();
  const file = { name: "small.yaml", mimeType: "application/yaml", buffer: Buffer.from(`# small\n${flow}`) };
  await page.getByLabel("Upload a replacement file").setInputFiles(file);
  const text = page.getByLabel("Definition (YAML)");
  while (!(await text.inputValue()).startsWith("# small"));
  assert.deepEqual(await dashboard.faults(), []);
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
  await page.getByRole("link", { name: "Rules" }).click();
  await page.getByRole("button", { name: "Compare guard" }).click();
  await page.getByRole("row", { name: "r <i>50</i> passed dropped" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "Promote shadow guard" }).click();
  // Nobody subscribes to what goes on; what is dropped is acknowledged as a success.
  while ((await client.publishAcked("r", "1")).reasonCode !== 0);
  await page.getByRole("button", { name: "Roll back guard" }).click();
  while ((await client.publishAcked("r", "1")).reasonCode !== 0x10);
});

scenario("after a restart the dashboard asks for the key, or takes a new link in the same tab", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await page.getByRole("link", { name: "Events" }).waitFor();
  const next = await restartWithLink(api);
  await page.getByLabel("API key").waitFor();
  await page.goto(next.offerLink() ?? assert.fail("no link"));
  await page.getByRole("link", { name: "Events" }).waitFor();
  await next.stop();
  // That nobody is logged in any more is no error that a browser reports.
  assert.deepEqual(
    dashboard.errors.filter((error) => error.includes("401")),
    [],
  );
});

scenario("a browser keeps the scripts of the dashboard, and asks for the page itself each time", async () => {
  await using api = await startTestApi();
  const page = await fetch(api.admin.url);
  assert.equal(page.headers.get("cache-control"), "no-store");
  const script = /<script [^>]*src="([^"]+)"/.exec(await page.text())?.[1] ?? assert.fail("no script");
  const answer = await fetch(new URL(script, api.admin.url));
  assert.match(String(answer.headers.get("cache-control")), /max-age=31536000/);
  await answer.body?.cancel();
});

/** The HTTP listener of a broker that was started again at the same address, without a configuration. */
async function restartWithLink({ admin: { admin, broker } }: TestApi): Promise<Admin> {
  await admin.stop();
  const { http } = createConfig({
    listeners: { mqtt: { addr: "127.0.0.1:0" }, http: { addr: admin.address } },
  }).listeners;
  const listener = http ?? assert.fail("no HTTP listener");
  return startAdmin({ listener, broker, nodeId: "n", version: "1", offersLink: true });
}

scenario("the dashboard shows the nodes of a cluster, what to do about each, and what a new one needs", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  const common = { lag: 0, version: "1.2.3", clockAheadSeconds: 0, isReachable: true, role: "storage" };
  const answer = {
    node: "mqtt-1",
    unreadyReason: "cutOff",
    drift: [{ node: "mqtt-1", document: "access", reason: "the file differs from other nodes" }],
    leader: "http://mqtt-1:2379",
    nodes: [
      { ...common, name: "mqtt-1", state: "running", ownedSlots: ["mqtt-1", "192.0.2.102:7883"], clients: 17 },
      {
        ...common,
        name: "192.0.2.102:7883",
        state: "gone",
        ownedSlots: [],
        clients: 0,
        version: null,
        isReachable: false,
        role: "stateless",
      },
    ],
    refused: [{ name: "mqtt-3", host: "<b>box</b>", reason: "its clock is wrong", time: "2026-01-01T00:00:00Z" }],
  };
  await page.route("**/api/v1/node", (route) => route.fulfill({ json: { features: ["cluster"], listeners: [] } }));
  await page.route("**/api/v1/cluster", (route) => route.fulfill({ json: answer }));
  const addresses = { nodes: ["mqtt-1", "192.0.2.102:7883", "mqtt-4"], etcd: ["http://mqtt-1:2379"], newOwner: null };
  await page.route("**/api/v1/cluster/nodes", (route) => route.fulfill({ json: addresses }));
  await logIn(page, api.keys.admin);
  await page.getByRole("link", { name: "Nodes" }).click();
  await page.getByRole("cell", { name: "mqtt-1, 192.0.2.102:7883" }).waitFor();
  await page.getByText("akasa cluster leave 192.0.2.102:7883").waitFor();
  await page.getByText("Down, stateless").waitFor();
  await page.getByText("Configuration drift: mqtt-1, access").waitFor();
  const lines = await page.getByRole("rowheader", { name: "192.0.2.102:7883" }).evaluate((cell) => {
    const range = cell.ownerDocument.createRange();
    range.selectNodeContents(cell);
    return range.getClientRects().length;
  });
  assert.equal(lines, 1);
  await page.getByText("Could not join: <b>box</b> (mqtt-3)").waitFor();
  await page.getByLabel("Cluster address of the new node").fill("mqtt-4");
  await page.getByRole("button", { name: "Add node" }).click();
  await page.getByText('node: "mqtt-4"').waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.getByRole("button", { name: "中文" }).click();
  await page.getByRole("cell", { name: "未运行" }).waitFor();
  await page.getByText("mqtt-1: 此节点无法连接 etcd。").waitFor();
});

scenario(
  "the dashboard of a cluster that runs shows a node's death, and has that node leave",
  async () => {
    const site = await oneMachine(3);
    await using nodes = await TestCluster.start(site, 10);
    await using dashboard = await browser.open(`http://${site.http}`);
    const { page } = dashboard;
    const row = page.getByRole("row").filter({ has: page.getByRole("rowheader", { name: site.nodes[1] ?? "" }) });
    await logIn(page, nodes.key);
    await page.getByRole("link", { name: "Nodes" }).click();
    await row.getByText("Running").waitFor();
    await nodes.kill(1);
    await row.getByText("Down").waitFor();
    page.once("dialog", (dialog) => void dialog.accept());
    await row.getByRole("button").click();
    await row.waitFor({ state: "detached" });
    assert.deepEqual(await page.getByRole("rowheader").allTextContents(), site.nodes.toSpliced(1, 1));
  },
  { within: 180_000 },
);

scenario("a user of a tenant sees only that tenant, and an administrator selects one", () => browseTenants(browser));
