// Captures dashboard.png and topic-explorer.png in docs/images from the demo. They look best with the Inter font.
// Usage: node scripts/dashboard-picture.ts [dashboard | topic-explorer]. Default: both.
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import type { Page } from "playwright-core";
import { scene } from "../demo/scene.ts";
import { DashboardBrowser } from "../test/kit/dashboard-page.ts";
import { buildDashboard } from "./build-dashboard.ts";

const root = join(import.meta.dirname, "..");
/** The time for the charts to fill. */
const recordingSeconds = 45;

async function loginLinkIn(output: Readable): Promise<string> {
  for await (const line of createInterface(output)) if (line.includes("#token=")) return line.trim();
  throw new Error("the demo ended without a login link");
}

async function openExplorer(page: Page): Promise<void> {
  const { topic, field } = scene.temperature;
  const plot = JSON.stringify([
    [topic, `/${field}`],
    [scene.number.topic, "."],
  ]);
  await page.goto(new URL(`#/topics/${encodeURIComponent(topic)}?plot=${encodeURIComponent(plot)}`, page.url()).href);
}

/** What each picture needs after the login. */
const pictures: Readonly<Record<string, (page: Page) => Promise<void>>> = {
  dashboard: () => Promise.resolve(),
  "topic-explorer": openExplorer,
};
const wanted = Object.entries(pictures).filter(([name]) => name === (process.argv[2] ?? name));
if (wanted.length === 0) throw new Error(`expected one of ${Object.keys(pictures).join(", ")}`);

await buildDashboard();
// In a process of its own, so that the memory in the picture does not include the bundler and the browser's driver.
using demo = spawn("npm", ["run", "demo", "--", "--free-ports"], { cwd: root, stdio: ["ignore", "pipe", "inherit"] });
await using browser = new DashboardBrowser();
await using dashboard = await browser.open(await loginLinkIn(demo.stdout), { width: 1440, height: 894 });
const { page } = dashboard;
await page.locator(".shell").waitFor();
for (const [name, prepare] of wanted) {
  await prepare(page);
  await page.waitForTimeout(recordingSeconds * 1000);
  await page.screenshot({ path: join(root, `docs/images/${name}.png`) });
}
