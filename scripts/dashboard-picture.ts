// Captures docs/images/dashboard.png from the demo. It looks best with the Inter font installed.
// Usage: node scripts/dashboard-picture.ts
import { join } from "node:path";
import { startDemo } from "../demo/mod.ts";
import { DashboardBrowser } from "../test/kit/dashboard-page.ts";
import { buildDashboard } from "./build-dashboard.ts";

/** The time for the charts to fill. */
const recordingSeconds = 45;

await buildDashboard();
await using demo = await startDemo();
await using browser = new DashboardBrowser();
await using dashboard = await browser.open(demo.loginLink(), { width: 1440, height: 900 });
await dashboard.page.waitForTimeout(recordingSeconds * 1000);
await dashboard.page.screenshot({ path: join(import.meta.dirname, "../docs/images/dashboard.png") });
