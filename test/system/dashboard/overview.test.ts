import assert from "node:assert/strict";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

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
  await goTo(page, "Events");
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
  await goTo(page, "Clients");
  await page.evaluate("pass(400, 1)");
  await goTo(page, "Overview");
  assert.equal(await trouble.innerText(), told);
});
