// Measures the Topics and Messages pages in Chromium, with 100,000 retained topics and 5,000 messages per second.
// Usage: node bench/api/dashboard.ts
import { setTimeout as sleep } from "node:timers/promises";
import { buildDashboard } from "../../scripts/build-dashboard.ts";
import { startTestApi } from "../../test/kit/api-under-test.ts";
import { DashboardBrowser, logIn } from "../../test/kit/dashboard-page.ts";

const topics = 100_000;
const messagesPerSecond = 5000;
const phaseMilliseconds = 6000;

const print = (line: string | null): boolean => process.stdout.write(`${line}\n`);

await buildDashboard();
await using api = await startTestApi({ durability: "memory" });
await using browser = new DashboardBrowser();
await using dashboard = await browser.open(api.admin.url);
const { page } = dashboard;
const { broker, url } = api.admin;
const publish = (number: number, retain: boolean): Promise<unknown> =>
  broker.publish({ topic: `devices/d${number % topics}`, payload: `{"celsius":${number % 40}}`, retain });
for (let number = 0; number < topics; number++) await publish(number, true);
await logIn(page, api.keys.operator);
await page.goto(`${url}/#/nodes`);
const session = await page.context().newCDPSession(page);
await session.send("Performance.enable", { timeDomain: "threadTicks" });
await page.evaluate(`new PerformanceObserver((list) => {
  for (const { duration } of list.getEntries()) globalThis.longest = Math.max(globalThis.longest, duration);
}).observe({ type: "longtask" })`);

async function tabSeconds(): Promise<number> {
  const { metrics } = await session.send("Performance.getMetrics");
  return metrics.find(({ name }) => name === "TaskDuration")?.value ?? 0;
}

/** Publishes for a while, and prints the CPU use. This process is both the broker and the publisher. */
async function phase(name: string): Promise<void> {
  await page.evaluate("globalThis.longest = 0");
  const [tab, cpu, start] = [await tabSeconds(), process.cpuUsage(), performance.now()];
  let sent = 0;
  for (let elapsed = 0; elapsed < phaseMilliseconds; elapsed = performance.now() - start) {
    while (sent < (elapsed * messagesPerSecond) / 1000) void publish(sent++ * 7, false);
    await sleep(10);
  }
  const { user, system } = process.cpuUsage(cpu);
  const percent = (seconds: number): string => `${Math.round((seconds * 100_000) / phaseMilliseconds)}%`;
  const longest = await page.evaluate<number>("longest");
  const tabUse = percent((await tabSeconds()) - tab);
  print(`${name}: tab ${tabUse}, longest task over 50 ms: ${longest}, broker ${percent((user + system) / 1e6)}`);
}

await phase("not watching");
await page.goto(`${url}/#/messages?filter=%23`);
await phase("watching # on the Messages page");
print(await page.getByText(/^Sampling/).textContent());
const start = performance.now();
await page.goto(`${url}/#/topics/devices%2Fd50000`);
await page.getByText("100,000 topics · 100,000 retained ·").waitFor({ timeout: 60_000 });
print(`all topics counted after ${Math.round(performance.now() - start)} ms`);
await page.getByRole("treeitem", { name: /^d50000 /, selected: true }).waitFor();
await phase("Topics page");
await page.evaluate(`setInterval(() => document.querySelector("[role=tree]").scrollBy(0, 60), 50)`);
await phase("Topics page while scrolling");
