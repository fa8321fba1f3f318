// The charts of the Overview page, for a broker that has run for days.
import assert from "node:assert/strict";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

const browser = dashboardBrowser();

scenario(
  "the chart of a week shows the clients of each past day",
  async () => {
    await using api = await startTestApi({}, { manualClock: true });
    // The chart reads one sample in 20 minutes, at a multiple of that time.
    const step = 1_200_000;
    await api.admin.advance(step - (Date.parse(String((await api.json("/retained-count"))["at"])) % step) + 1000);
    for (let day = 0; day < 3; day++) {
      await RawClient.connected(api.admin, 5);
      for (let time = 0; time < 86_400_000; time += step) await api.admin.advance(step);
    }
    await using dashboard = await browser.open(`${api.admin.url}/#/overview?range=7d`);
    const { page } = dashboard;
    await logIn(page, api.keys.admin);
    const chart = page.getByRole("figure").filter({ hasText: "Connected clients" });
    const area = chart.locator(".u-over");
    for (const [daysAgo, clients] of [
      [2.5, 1],
      [1.5, 2],
      [0.5, 3],
    ] as const) {
      await eventually(async () => {
        await api.admin.advance(1000);
        const { width = 0 } = (await area.boundingBox()) ?? {};
        await area.hover({ position: { x: (width * (1 - daysAgo / 7)) / 1.01, y: 20 } });
        assert.equal(await chart.locator(".chart-legend b").textContent(), String(clients));
      });
    }
  },
  // The ticks of three days take more than a minute of CPU time, and cluster tests run at a higher priority.
  { within: 720_000 },
);
