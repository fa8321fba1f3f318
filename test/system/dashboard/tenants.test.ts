import assert from "node:assert/strict";
import { startTestAdmin } from "../../kit/admin-under-test.ts";
import { dashboardBrowser, goTo } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { loginOf, tenantFiles } from "../../kit/tenants-under-test.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario("a user of a tenant sees only that tenant, and an administrator selects one", async () => {
  const { auth, http, keys } = await tenantFiles();
  await using admin = await startTestAdmin({ auth, listeners: { http } });
  const own = await RawClient.connected(admin, 5, { clientId: "pump", ...loginOf("acme") });
  await RawClient.connected(admin, 5, { clientId: "pump", ...loginOf("zeta") });
  await own.subscribe("valves/#");
  await using dashboard = await browser.open(admin.url);
  const { page } = dashboard;
  await page.getByRole("button", { name: "Use a user name" }).click();
  await page.getByLabel("User", { exact: true }).fill("ann");
  await page.getByLabel("Password").fill("secret");
  await page.getByRole("button", { name: "Log in" }).click();
  await page.getByText("Tenant: acme").waitFor();
  const links = page.getByRole("navigation", { name: "Menu" }).getByRole("link");
  assert.equal(await links.count(), 6);
  for (const link of await links.all()) await link.click();
  await goTo(page, "Clients");
  await page.getByRole("link", { name: "pump" }).click();
  await page.getByText("valves/#").waitFor();
  assert.deepEqual(await dashboard.faults(), []);

  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByLabel("API key").fill(keys.all);
  await page.getByRole("button", { name: "Log in" }).click();
  await page.getByRole("link", { name: "pump (acme)" }).click();
  await page.getByText("valves/#").waitFor();
  await page.getByLabel("Tenant", { exact: true }).selectOption("zeta");
  await page.getByRole("link", { name: "pump", exact: true }).click();
  await page.getByText("No subscriptions").waitFor();
  assert.deepEqual(await dashboard.faults(), []);

  // The selection is in the URL, and follows the user to other pages.
  await goTo(page, "Topics");
  await page.waitForURL(({ hash }) => hash === "#/topics?inTenant=zeta");
  await page.reload();
  assert.equal(await page.getByLabel("Tenant", { exact: true }).inputValue(), "zeta");
});
