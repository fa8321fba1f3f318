import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startTestApi } from "../../kit/api-under-test.ts";
import { dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { RawClient } from "../../kit/raw-client.ts";
import { temporaryFolder } from "../../kit/temporary-folder.ts";
import { scenario } from "../scenario.ts";

const browser = dashboardBrowser();

scenario("the dashboard explains a denial, changes the rule behind it, and shuts a client out", async () => {
  const folder = temporaryFolder("dashboard-access");
  const [file, password_file] = [join(folder, "access.acl"), join(folder, "passwords")];
  writeFileSync(file, "deny publish garden/#\nallow all #\n");
  writeFileSync(password_file, "");
  const auth = { enable: true, allow_anonymous: true, password_file };
  await using api = await startTestApi({ acl: { file }, auth, bans_file: join(folder, "bans") });
  const client = await RawClient.connected(api.admin, 5, { clientId: "<b>pump</b>" });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  await goTo(page, "Access");
  await page.getByLabel("Question").selectOption("May the client publish?");
  await page.getByLabel("Client", { exact: true }).fill("<b>pump</b>");
  await page.getByLabel("Topic", { exact: true }).fill("garden/pump");
  await page.getByRole("button", { name: "Explain" }).click();
  await page.getByRole("status").getByText("access.acl:1 denies it: deny publish garden/#").waitFor();

  await page.getByLabel("One rule per line").fill("allow all #\n");
  await page.getByRole("button", { name: "Save" }).last().click();
  await page.getByText("The rules are in effect").waitFor();
  assert.equal((await client.publishAcked("garden/pump", "on")).reasonCode, 0x10);

  await page.getByLabel("User", { exact: true }).fill("ann");
  await page.getByLabel("Password").fill("secret");
  await page.getByRole("button", { name: "Save" }).first().click();
  await page.getByRole("button", { name: "Delete ann" }).waitFor();

  await page.getByLabel("Name").fill("<b>pump</b>");
  await page.getByRole("button", { name: "Ban", exact: true }).click();
  await client.expectDisconnect(0x98);
  await page.getByRole("button", { name: "Unban <b>pump</b>" }).click();
  await page.getByText("No bans.").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
});

scenario("the dashboard lets in again whoever is shut out, however many there are", async () => {
  const bans_file = join(temporaryFolder("dashboard-bans"), "bans");
  const names = Array.from({ length: 150 }, (_, index) => `pump-${index + 100}`);
  writeFileSync(bans_file, names.map((name) => `client ${name}\n`).join(""));
  await using api = await startTestApi({ bans_file });
  await using dashboard = await browser.open(api.admin.url);
  const { page } = dashboard;
  await logIn(page, api.keys.operator);
  await goTo(page, "Access");
  await page.getByRole("button", { name: "More" }).click();
  await page.getByRole("button", { name: "Unban pump-249" }).click();
  await page.getByRole("button", { name: "More" }).click();
  await page.getByRole("button", { name: "Unban pump-248" }).waitFor();
  assert.equal(await page.getByRole("button", { name: "Unban pump-249" }).count(), 0);
});

scenario("what is typed while a text is being saved is not taken for saved", async () => {
  const file = join(temporaryFolder("dashboard-typing"), "access.acl");
  writeFileSync(file, "allow all #\n");
  await using api = await startTestApi({ acl: { file } });
  await using dashboard = await browser.open(`${api.admin.url}/#access`);
  const { page } = dashboard;
  await logIn(page, api.keys.admin);
  const rules = page.getByLabel(/One rule per line/);
  while ((await rules.inputValue()) === "");
  await rules.fill("allow all one");
  const isAsked = Promise.withResolvers<void>();
  const mayGoOn = Promise.withResolvers<void>();
  await page.route("**/api/v1/access", async (route) => {
    isAsked.resolve();
    await mayGoOn.promise;
    await route.continue();
  });
  const save = page.getByRole("button", { name: "Save" }).last();
  await save.click();
  await isAsked.promise;
  await rules.fill("allow all two");
  const answered = page.waitForResponse("**/api/v1/access");
  mayGoOn.resolve();
  await answered;
  await goTo(page, "Events");
  await goTo(page, "Access");
  while ((await rules.inputValue()) !== "allow all two");
  // As a change of what was saved before, which nobody else has changed.
  await save.click();
  await page.getByText("Saved. The rules are in effect.").waitFor();
  assert.equal(readFileSync(file, "utf8"), "allow all two");
});
