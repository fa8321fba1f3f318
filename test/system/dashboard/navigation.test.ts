import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { scenario } from "../kit/scenario.ts";

const browser = dashboardBrowser();

/** Waits until the focused element matches a selector. */
function expectFocus(page: Page, selector: string): Promise<void> {
  return page.locator(`${selector}:focus`).waitFor();
}

async function expectTitle(page: Page, title: string): Promise<void> {
  while ((await page.title()) !== title);
}

scenario("pages have titles and URLs, old links work, and an unknown URL has its own page", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(`${api.admin.url}/#limits`);
  const { page } = dashboard;
  await expectTitle(page, "Log in · Akasa");
  assert.deepEqual(await dashboard.faults(), []);
  await logIn(page, api.keys.viewer);
  await expectTitle(page, "Limits · Akasa");
  await goTo(page, "Nodes");
  await expectTitle(page, "Nodes · Akasa");
  await page.goBack();
  await expectTitle(page, "Limits · Akasa");
  await page.goto(`${api.admin.url}/#/constructor/%`);
  await page.getByRole("heading", { name: "Page not found" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  assert.deepEqual(dashboard.errors, []);
});

scenario("a keyboard user skips the sidebar, jumps to a client, and gets the focus back from a dialog", async () => {
  await using api = await startTestApi();
  await RawClient.connected(api.admin, 5, { clientId: "hall/pump?1" });
  await using dashboard = await browser.open(`${api.admin.url}/#/limits`);
  const { page } = dashboard;
  const { keyboard } = page;
  await expectFocus(page, "input");
  await keyboard.insertText(api.keys.operator);
  await keyboard.press("Enter");
  await page.getByText("No rate limits.").waitFor();
  await page.reload();
  await page.getByText("No rate limits.").waitFor();
  for (const key of ["Tab", "Enter", "Tab", "Enter"]) await keyboard.press(key);
  await expectFocus(page, "dialog input");
  await keyboard.press("Escape");
  await expectFocus(page, "main button.primary");

  await keyboard.press("Control+k");
  await expectFocus(page, "dialog input");
  await keyboard.type("PUMP");
  await page.getByRole("option", { name: "hall/pump?1" }).waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await keyboard.press("Enter");
  await page.waitForURL(({ hash }) => hash === "#/clients/hall%2Fpump%3F1");
  await page.locator("main:focus-within").waitFor();
});

scenario("on a phone, the menu takes the focus and closes with Escape or a link", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(`${api.admin.url}/#/limits`, { width: 360, height: 740 });
  const { page } = dashboard;
  await logIn(page, api.keys.viewer);
  await page.getByRole("button", { name: "Menu" }).click();
  await expectFocus(page, "nav a[aria-current]");
  await page.keyboard.press("Escape");
  await expectFocus(page, "button.shell-menu");
  await goTo(page, "Nodes");
  await expectFocus(page, "main");
  await page.getByRole("navigation", { name: "Menu" }).waitFor({ state: "hidden" });
});

scenario("the selected theme overrides the system's theme and survives a reload", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  const background = (): Promise<string> => page.evaluate("getComputedStyle(document.body).backgroundColor");
  const light = await background();
  await page.emulateMedia({ colorScheme: "dark" });
  const dark = await background();
  assert.notEqual(dark, light);
  await page.getByRole("button", { name: "Light theme" }).click();
  await page.reload();
  await page.getByRole("button", { name: "Light theme", pressed: true }).waitFor();
  assert.equal(await background(), light);
  await page.getByRole("button", { name: "System theme" }).click();
  assert.equal(await background(), dark);
});

scenario("a page that fails to load offers a reload", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(`${api.admin.url}/#/limits`);
  const { page } = dashboard;
  await logIn(page, api.keys.viewer);
  await page.getByText("No rate limits.").waitFor();
  await page.route("**/assets/*.js", (route) => route.abort());
  await goTo(page, "Nodes");
  await page.getByRole("heading", { name: "This page could not be loaded" }).waitFor();
  await page.unrouteAll();
  await page.getByRole("button", { name: "Reload" }).click();
  await page.getByText("This broker is not part of a cluster.").waitFor();
});

scenario("the first load transfers less than 250 KB, and a reload uses the cache", async () => {
  await using api = await startTestApi({ listeners: { http: { allowed_hosts: ["broker.test"] } } });
  // On plain HTTP, browsers accept gzip but not the smaller Brotli.
  await using dashboard = await browser.open(api.admin.url.replace("127.0.0.1", "broker.test"));
  const { page } = dashboard;
  const assets = async (): Promise<{ name: string; transferSize: number; decodedBodySize: number }[]> => {
    await page.locator("main canvas").first().waitFor();
    return page.evaluate(`document.fonts.ready.then(() => performance.getEntries()
      .filter(({ name }) => name.includes("/assets/")).map((entry) => entry.toJSON()))`);
  };
  await logIn(page, api.keys.admin);
  const loaded = await assets();
  const total = loaded.reduce((sum, { transferSize }) => sum + transferSize, 0);
  assert.ok(total > 0 && total < 250_000, `${total} bytes`);
  const large = loaded.filter(({ name, decodedBodySize }) => /\.(?:js|css)$/.test(name) && decodedBodySize > 10_000);
  assert.ok(
    large.length > 0 && large.every(({ transferSize, decodedBodySize }) => transferSize < decodedBodySize * 0.6),
  );
  await page.reload();
  assert.deepEqual(
    (await assets()).filter(({ name, transferSize }) => name.endsWith(".js") && transferSize > 0),
    [],
  );
});

scenario("the broker serves a script in each encoding that a client accepts", async () => {
  await using api = await startTestApi();
  const page = await fetch(api.admin.url);
  assert.equal(page.headers.get("cache-control"), "no-store");
  const script = /<script [^>]*src="([^"]+)"/.exec(await page.text())?.[1] ?? assert.fail("no script");
  const bodies = new Set<string>();
  for (const encoding of ["br", "gzip", "identity"]) {
    const response = await fetch(new URL(script, api.admin.url), { headers: { "accept-encoding": encoding } });
    assert.equal(response.headers.get("content-encoding") ?? "identity", encoding);
    assert.match(String(response.headers.get("content-type")), /javascript/);
    assert.match(String(response.headers.get("cache-control")), /max-age=31536000/);
    bodies.add(await response.text());
  }
  assert.equal(bodies.size, 1);
});
