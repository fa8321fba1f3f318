// The pages of the dashboard in Chromium. A job ends when the page has drawn the responses to its first requests.
import type { Page, Request } from "playwright-core";
import { type DashboardBrowser, logIn } from "../../test/kit/dashboard-page.ts";
import type { FeatureJob } from "./site.ts";

const paths = ["clients", "topics", "streams/history", "flows", "rules", "access/users"];

async function show(page: Page, path: string): Promise<void> {
  const pending = new Set<Request>();
  const onRequest = (request: Request): void => void (request.url().includes("/events") || pending.add(request));
  page.on("request", onRequest);
  const isFirst = page.waitForRequest((request) => request.url().includes("/api/v1/"));
  await page.evaluate(`location.hash = "#/${path}"`);
  await isFirst;
  do {
    const requests = [...pending];
    pending.clear();
    await Promise.all(requests.map(async (request) => (await request.response())?.finished()));
    await page.evaluate("new Promise((drawn) => requestAnimationFrame(() => setTimeout(drawn)))");
  } while (pending.size > 0);
  page.off("request", onRequest);
}

export function dashboardJobs(browser: DashboardBrowser): readonly FeatureJob[] {
  let page: Page;
  const open: FeatureJob = {
    name: "log in",
    async prepare(site) {
      ({ page } = await browser.open(site.url));
    },
    run: (site) => logIn(page, site.key),
  };
  const visit = (path: string): FeatureJob => ({ name: path, run: () => show(page, path) });
  return [open, ...paths.map(visit), { ...visit("access/rules"), finish: () => page.context().close() }];
}
