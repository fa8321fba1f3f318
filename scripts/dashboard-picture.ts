// Captures docs/images/dashboard.png from the demo. It looks best with the Inter font installed.
// Usage: node scripts/dashboard-picture.ts
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { DashboardBrowser } from "../test/kit/dashboard-page.ts";
import { buildDashboard } from "./build-dashboard.ts";

const root = join(import.meta.dirname, "..");
/** The time for the charts to fill. */
const recordingSeconds = 45;

async function loginLinkIn(output: Readable): Promise<string> {
  for await (const line of createInterface(output)) if (line.includes("#token=")) return line.trim();
  throw new Error("the demo ended without a login link");
}

await buildDashboard();
// In a process of its own, so that the memory in the picture does not include the bundler and the browser's driver.
using demo = spawn("npm", ["run", "demo", "--", "--free-ports"], { cwd: root, stdio: ["ignore", "pipe", "inherit"] });
await using browser = new DashboardBrowser();
await using dashboard = await browser.open(await loginLinkIn(demo.stdout), { width: 1440, height: 894 });
await dashboard.page.waitForTimeout(recordingSeconds * 1000);
await dashboard.page.screenshot({ path: join(root, "docs/images/dashboard.png") });
