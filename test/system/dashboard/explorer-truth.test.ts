// The topic explorer shows what the broker has, and says where it does not know. The tests share one page.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { after } from "node:test";
import type { Locator, Page } from "playwright-core";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, type DashboardPage, logIn } from "../../kit/dashboard-page.ts";
import { sparkplugPayload } from "../../kit/sparkplug.ts";
import { scenario } from "../kit/scenario.ts";

const browser = dashboardBrowser();
let api: TestApi | undefined;
let dashboard: DashboardPage | undefined;
after(() => api?.[Symbol.asyncDispose]());

interface Given {
  readonly page: Page;
  readonly publish: (topic: string, payload: string | Buffer, options?: { retain: boolean }) => Promise<unknown>;
  /** Opens the explorer without state from an earlier test, and waits until the broker follows the topic. */
  readonly open: (topic: string | null, query?: string) => Promise<void>;
  /** Lets the broker's time pass while the page's requests fail, as in a suspended tab. */
  readonly suspend: (seconds: number, meanwhile: () => Promise<unknown>) => Promise<void>;
}

function withExplorer(name: string, run: (given: Given) => Promise<void>): void {
  scenario(
    name,
    async () => {
      const { admin, keys } = (api ??= await startTestApi({}, { manualClock: true }));
      if (dashboard === undefined) await logIn((dashboard = await browser.open(admin.url)).page, keys.operator);
      const { page, errors } = dashboard;
      await run({
        page,
        publish: (topic, payload, options) => admin.broker.publish({ topic, payload, ...options }),
        async open(topic, query = "") {
          await page.goto(`${admin.url}/#/limits`);
          await page.locator(".topics-card").waitFor({ state: "detached" });
          await page.goto(`${admin.url}/#/topics/${encodeURIComponent(topic ?? "")}?${query}`);
          await (
            topic === null ? page.locator(".topics-summary") : page.getByText(/next message will|^Value$/).last()
          ).waitFor();
          if (topic !== null) await page.waitForResponse(/topics\/detail/);
        },
        async suspend(seconds, meanwhile) {
          await page.route("**/topics/**", (route) => route.abort());
          await page.waitForEvent("requestfailed", (failed) => failed.url().includes("topics/detail"));
          for (let second = 0; second < seconds; second++) {
            await admin.advance(1000);
          }
          await meanwhile();
          await page.unroute("**/topics/**");
        },
      });
      // Tests abort requests, and the event stream times out because its keep-alives need the clock.
      assert.deepEqual(
        errors.filter((error) => !error.includes("net::ERR_")),
        [],
      );
    },
    { within: 120_000 },
  );
}

async function setHidden(page: Page, hidden: boolean): Promise<void> {
  await page.evaluate(`Object.defineProperty(document, "hidden", { value: ${hidden}, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"))`);
}

async function downloadOf(page: Page, button: Locator): Promise<{ name: string; bytes: Buffer }> {
  const [download] = await Promise.all([page.waitForEvent("download"), button.click()]);
  return { name: download.suggestedFilename(), bytes: readFileSync(await download.path()) };
}

const retained = { retain: true };

withExplorer("the tree stays live with 60 open levels that have long names", async ({ page, publish, open }) => {
  const topic = Array.from({ length: 60 }, (_, level) => `0x00158d000${level}-温度`).join("/");
  await publish(topic, "first", retained);
  await open(topic);
  await publish(topic, "second", retained);
  await page.getByRole("treeitem", { name: "second" }).waitFor();
});

withExplorer("a hidden tab that the browser suspends for 36 seconds misses nothing", async (given) => {
  const { page, publish, open, suspend } = given;
  await open("hidden/door");
  await Promise.all([publish("hidden/door", "before"), publish("hidden/other", "bystander")]);
  await page.getByRole("treeitem", { name: "bystander" }).waitFor();
  await Promise.all([page.waitForResponse(/detail.*leaseSeconds=300/), setHidden(page, true)]);
  await suspend(36, () => Promise.all([publish("hidden/door", "rare"), publish("hidden/door", "after")]));
  await setHidden(page, false);
  await page.getByRole("treeitem", { name: "after" }).waitFor();
  await page.locator(".topics-history").getByText("rare").waitFor();
  assert.equal(await page.getByRole("treeitem", { name: "bystander" }).count(), 1);
  assert.equal(await page.getByText(/Gap:|interrupted/).count(), 0);
});

withExplorer("a pause holds the value still and goes on recording", async ({ page, publish, open }) => {
  await open("paused");
  await publish("paused", "before");
  await page.locator(".topics-content").getByText("before").waitFor();
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByRole("heading", { name: /^Value at/ }).waitFor();
  await Promise.all([publish("paused", "rare"), publish("paused", "after")]);
  await page.waitForResponse(
    async (response) => response.url().includes("detail") && (await response.text()).includes("rare"),
  );
  assert.equal(await page.locator(".topics-content").textContent(), "before");
  await page.getByRole("button", { name: "Resume" }).click();
  await page.locator(".topics-history").getByText("rare").waitFor();
});

withExplorer("an interruption is marked, and the old value is not shown as current", async (given) => {
  const { page, publish, open, suspend } = given;
  await open("lost");
  await publish("lost", "before");
  await page.locator(".topics-content").getByText("before").waitFor();
  await suspend(301, () => publish("lost", "unseen"));
  await page.getByText("the value may be outdated").waitFor();
  await page.getByText("Recording was interrupted until").waitFor();
  await publish("lost", "after");
  await page.locator(".topics-content").getByText("after").waitFor();
  assert.match(
    (await page.locator(".topics-history").textContent()) ?? "",
    /afterGap: recording was interrupted.*before$/,
  );
  assert.equal(await page.getByText("the value may be outdated").count(), 0);
});

withExplorer("Sparkplug metrics that alternate have a plot each, beside a boolean of another topic", async (given) => {
  const { page, publish, open } = given;
  const topic = "spBv1.0/g/NDATA/n";
  await open("lamp");
  for (const state of ["OFF", "ON"]) await publish("lamp", state);
  await page.getByRole("button", { name: "Plot value: ON" }).click();
  await page.getByRole("searchbox").first().fill("NDATA");
  await publish(topic, sparkplugPayload({ name: "celsius", type: 10, double: 20 }));
  await page.getByRole("treeitem", { name: topic }).click();
  await page.getByRole("button", { name: "Plot metrics[celsius].value" }).click();
  for (const [name, double] of [
    ["rpm", 3000],
    ["celsius", 21],
    ["rpm", 3100],
  ] as const) {
    await publish(topic, sparkplugPayload({ name, type: 10, double }));
  }
  await page.getByRole("button", { name: "Plot metrics[rpm].value: 3100" }).click();
  await publish("lamp", "OFF");
  await page.getByRole("img", { name: "metrics[celsius].value. last 21 · min 20 · max 21 · 2 values" }).waitFor();
  await page.getByRole("img", { name: "metrics[rpm].value. last 3,100 · min 3,000 · max 3,100 · 2 values" }).waitFor();
  await page.getByRole("img", { name: "Plot lamp. last OFF · 2 changes · 3 values" }).waitFor();
  assert.deepEqual(await dashboard?.faults(), []);
});

withExplorer("a plot does not round small values to zero", async ({ page, publish, open }) => {
  await open("leak");
  for (const amperes of ["2.5e-9", "0.00034", "0.00012"]) await publish("leak", amperes);
  await page.getByRole("button", { name: "Plot value: 0.00012" }).click();
  await page.getByRole("img", { name: "last 0.00012 · min 2.5e-9 · max 0.00034 · 3 values" }).waitFor();
});

withExplorer("a retained payload of 5.9 MB is downloaded whole, and another as truncated", async (given) => {
  const { page, publish, open } = given;
  const payload = randomBytes(5_900_000);
  await publish("firmware/1", payload, retained);
  await open("firmware/1");
  const whole = await downloadOf(page, page.getByRole("button", { name: "Download the payload" }));
  assert.ok(whole.bytes.equals(payload));
  await publish("firmware/1", payload.subarray(1));
  const part = await downloadOf(page, page.getByRole("button", { name: "Download the first" }));
  assert.equal(part.name, "payload.truncated.bin");
});

withExplorer("a row marks its value as retained only if that value is retained", async ({ page, publish, open }) => {
  await publish("mode", "kept", retained);
  await open("mode");
  const mark = page.getByRole("treeitem", { name: /^mode/ }).getByRole("img");
  assert.equal(await mark.getAttribute("aria-label"), "Retained");
  await publish("mode", "passing");
  await page.getByRole("treeitem", { name: "passing" }).waitFor();
  assert.equal(await mark.getAttribute("aria-label"), "New subscribers get an earlier value");
  await page.getByRole("button", { name: "Show retained" }).click();
  await page.locator(".topics-content").getByText("kept").waitFor();
});

withExplorer("a search finds text in recent payloads and deep in retained payloads", async (given) => {
  const { page, publish, open } = given;
  await publish("find/config", `${"x".repeat(100_000)} Küche+1`, retained);
  await open(null, "payloads=1");
  await Promise.all([publish("find/event", "in der KÜCHE+1"), publish("find/other", "Keller")]);
  await page.getByRole("searchbox").fill("küche+1");
  await page.getByText(/^2 of /).waitFor();
  assert.deepEqual(await page.locator("[role=treeitem] code").allTextContents(), ["find/config", "find/event"]);
  assert.equal((await api?.request("/topics/tree?text=Keller&payloads=true", { role: "viewer" }))?.status, 403);
});

withExplorer("the history is searched and exported, with formulas as text", async ({ page, publish, open }) => {
  await open("notes");
  for (const payload of ["=1+1", "-5.5", "other"]) await publish("notes", payload);
  await page.locator(".topics-history").getByText("other").waitFor();
  const csv = await downloadOf(page, page.getByRole("button", { name: "Export the history as CSV" }));
  const cells = csv.bytes
    .toString()
    .trim()
    .split("\r\n")
    .map((line) => line.split(",")[2]);
  assert.deepEqual([csv.name, cells], ["notes.csv", ["payload", "'=1+1", "-5.5", "other"]]);
  await page.getByLabel("Find in the history").fill("=1");
  await page.getByText("1 of 3 messages match").waitFor();
  const json = await downloadOf(page, page.getByRole("button", { name: "Export the history as JSON" }));
  assert.deepEqual(
    (JSON.parse(json.bytes.toString()) as { payload: string }[]).map(({ payload }) => payload),
    ["=1+1"],
  );
});
