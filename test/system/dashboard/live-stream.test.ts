import assert from "node:assert/strict";
import type { BrowserContext, Page, Request } from "playwright-core";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { scenario } from "../kit/scenario.ts";

const browser = dashboardBrowser();

/** Records the tabs that request the event stream. The last tab is the leader. */
function recordStreams(context: BrowserContext): Page[] {
  const tabs: Page[] = [];
  context.on("request", (request: Request) => {
    if (request.url().endsWith("/api/v1/events")) tabs.push(request.frame().page());
  });
  return tabs;
}

/** Connects a client until every tab shows the event. An event is lost while the tabs elect a leader. */
async function expectLiveEvent(api: TestApi, tabs: readonly Page[], clientId: string): Promise<void> {
  for (const tab of tabs) {
    const event = tab.getByRole("main").getByText(clientId).first();
    while (!(await event.isVisible())) {
      await (await RawClient.connected(api.admin, 5, { clientId })).disconnect();
      await event.waitFor({ timeout: 1000 }).catch(() => {});
    }
  }
}

scenario(
  "ten tabs on plain HTTP stay live when the leader closes or freezes, and after a new login",
  async () => {
    await using api = await startTestApi({ listeners: { http: { allowed_hosts: ["broker.test"] } } });
    const url = `${api.admin.url.replace("127.0.0.1", "broker.test")}/#/events`;
    await using dashboard = await browser.open(url);
    const context = dashboard.page.context();
    const streams = recordStreams(context);
    assert.equal(await dashboard.page.evaluate("isSecureContext"), false);
    await logIn(dashboard.page, api.keys.admin);
    await expectLiveEvent(api, context.pages(), "before-the-other-tabs");
    for (let count = 1; count < 10; count++) await (await context.newPage()).goto(url);
    await expectLiveEvent(api, context.pages(), "with-ten-tabs");

    await streams.at(-1)?.close();
    await expectLiveEvent(api, context.pages(), "after-close");

    // A paused tab sends no notice, like a tab that hangs or has crashed.
    const leader = streams.at(-1) ?? assert.fail("no stream");
    const others = context.pages().filter((tab) => tab !== leader);
    const session = await context.newCDPSession(leader);
    await session.send("Debugger.enable");
    await session.send("Debugger.pause");
    await expectLiveEvent(api, others, "while-frozen");
    await session.send("Debugger.disable");
    await expectLiveEvent(api, context.pages(), "after-resume");

    await leader.getByRole("button", { name: "Log out" }).click();
    for (const tab of context.pages()) await tab.getByRole("button", { name: "Log in" }).waitFor();
    await logIn(leader, api.keys.viewer);
    await expectLiveEvent(api, context.pages(), "after-login");
    for (const tab of context.pages()) assert.equal(await tab.getByText("after-resume").count(), 0);
  },
  { within: 150_000 },
);

scenario("an event storm updates the page in batches", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(`${api.admin.url}/#/events`);
  const { page } = dashboard;
  await page.evaluate(`globalThis.EventSource = class extends EventSource {
    constructor(url) { super(url); globalThis.stream = this; }
  }`);
  await logIn(page, api.keys.viewer);
  await expectLiveEvent(api, [page], "before-the-storm");
  const { updates, seconds } = await page.evaluate<{ updates: number; seconds: number }>(`(async () => {
    let updates = 0;
    new MutationObserver(() => updates++).observe(document.querySelector("main"), { subtree: true, childList: true });
    const start = performance.now();
    for (let number = 1; number <= 5000; number++) {
      const data = JSON.stringify({ time: new Date().toISOString(), event: "connected", clientId: "storm-" + number });
      stream.dispatchEvent(new MessageEvent("clients", { data }));
      await scheduler.postTask(() => {});
    }
    return { updates, seconds: (performance.now() - start) / 1000 };
  })()`);
  assert.ok(updates <= 10 + 20 * seconds, `${updates} updates in ${seconds} s`);
  await page.getByText("storm-5000").first().waitFor();
});

scenario("every page reports an unreachable broker, and recovers", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(`${api.admin.url}/#/limits`);
  const { page } = dashboard;
  await page.route("**/api/v1/events", (route) => route.fulfill({ status: 429 }));
  await logIn(page, api.keys.viewer);
  await page.getByRole("alert").getByText("Live updates are unavailable").waitFor();
  await page.route("**/api/v1/**", (route) => route.fulfill({ status: 502, body: "Bad Gateway" }));
  await page.getByRole("alert").getByText("may be out of date").waitFor();
  await page.reload();
  await page.getByText("This page connects as soon as the broker responds.").waitFor();
  await page.unrouteAll();
  await page.getByText("No rate limits.").waitFor();
});
