import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { after, before } from "node:test";
import { type Browser, chromium, type Page } from "playwright-core";
import { buildDashboard } from "../../scripts/build-dashboard.ts";
import { SkipTest } from "./skip-test.ts";

const program = "/usr/lib/chromium/chromium-headless-shell";
/** Names that end in .test lead to this machine, without the privileges that browsers give to localhost. */
const args = ["--host-resolver-rules=MAP *.test 127.0.0.1", "--no-proxy-server"];
const checker = createRequire(import.meta.url).resolve("axe-core/axe.min.js");

/** Without the option, axe-core also computes a selector for each element that passes. */
const findViolations = 'axe.run({ resultTypes: ["violations"] }).then(({ violations }) => violations)';

const clickCounter = `{
  const clicks = (globalThis.clicks = { count: 0 });
  addEventListener("pointerdown", () => clicks.count++, true);
  addEventListener("change", ({ target }) => { if (target.matches("select")) clicks.count += 2; }, true);
}`;

/** What axe-core finds wrong. */
interface Violation {
  readonly id: string;
  readonly nodes: readonly { readonly html: string }[];
}

/** A browser that looks at a dashboard, and what went wrong in it. */
export interface DashboardPage extends AsyncDisposable {
  readonly page: Page;
  /** Errors of the console and answers with an error, since the start. */
  readonly errors: readonly string[];
  /** Faults of accessibility on the page as it is now. */
  faults(): Promise<string[]>;
  /**
   * Starts to count mouse clicks, and returns a function that reads the count. Choosing an option of a `select` counts
   * as two clicks. The count ends when the page is reloaded.
   */
  countClicks(): Promise<() => Promise<number>>;
}

/** Debian's Chromium, started when the first page is opened. Each page has its own cookies. */
export class DashboardBrowser implements AsyncDisposable {
  #browser: Promise<Browser> | null = null;

  /** Throws SkipTest without Chromium. */
  async open(
    url: string,
    size: { readonly width: number; readonly height: number } = { width: 1200, height: 900 },
  ): Promise<DashboardPage> {
    if (!existsSync(program))
      throw new SkipTest(`${program} is not installed (Debian package chromium-headless-shell)`);
    const browser = await (this.#browser ??= chromium.launch({ executablePath: program, args }));
    const context = await browser.newContext({ viewport: size, locale: "en-GB" });
    const page = await context.newPage();
    const errors: string[] = [];
    page.on("console", (message) => {
      if (message.type() === "error" && !isLatePoll(message.text(), message.location().url))
        errors.push(message.text());
    });
    page.on("pageerror", (error) => errors.push(error.message));
    await page.goto(url);
    return {
      page,
      errors,
      async faults() {
        // As a debugger would, since the page lets no foreign scripts in.
        if (await page.evaluate<boolean>("globalThis.axe === undefined")) await page.evaluate(await scriptOf(checker));
        const violations = (await page.evaluate(findViolations)) as Violation[];
        return violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html ?? ""}`);
      },
      async countClicks() {
        await page.evaluate(clickCounter);
        return () => page.evaluate<number>("clicks.count");
      },
      [Symbol.asyncDispose]: () => context.close(),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#browser)?.close();
  }
}

/** Builds the dashboard before the tests of a file, and returns a browser that closes after them. */
export function dashboardBrowser(): DashboardBrowser {
  const browser = new DashboardBrowser();
  // The HTTP listener serves the files that exist when it opens.
  before(buildDashboard);
  after(() => browser[Symbol.asyncDispose]());
  return browser;
}

/** Logs in with an API key, and waits until the login form is gone. */
export async function logIn(page: Page, key: string): Promise<void> {
  await page.getByRole("button", { name: "Log in" }).waitFor();
  const useKey = page.getByRole("button", { name: "Use an API key" });
  if (await useKey.isVisible()) await useKey.click();
  await page.getByLabel("API key", { exact: true }).fill(key);
  await page.getByRole("button", { name: "Log in" }).click();
  await page.locator(".shell").waitFor();
}

/**
 * Resolves when the page's next event stream is open. A tab opens the stream some time after the login, and gets a 401
 * if the session has ended by then.
 */
export async function eventStreamOpened(page: Page): Promise<void> {
  await page.waitForResponse((response) => response.url().endsWith("/api/v1/events") && response.ok());
}

/** Opens a page through the sidebar. On a phone, it opens the menu first. */
export async function goTo(page: Page, name: string): Promise<void> {
  await page.locator(".shell").waitFor();
  const link = page.locator(".shell-sidebar").getByRole("link", { name, exact: true });
  if (!(await link.isVisible())) await page.locator(".shell-menu").click();
  await link.click();
}

/** Clicks a button of the topmost dialog. */
export async function confirmDialog(page: Page, button: string): Promise<void> {
  await page.getByRole("dialog").last().getByRole("button", { name: button, exact: true }).click();
}

async function scriptOf(path: string): Promise<string> {
  const { readFile } = await import("node:fs/promises");
  return readFile(path, "utf8");
}

/**
 * True for the error that a poll gets if the login or the open client has ended since the previous poll. Whether a
 * poll falls into that moment is a matter of timing. The event stream is not a poll, and must not cause a 401.
 */
function isLatePoll(text: string, url: string): boolean {
  if (text.includes("status of 401")) return /\/api\/v1\/(?!events|session)/.test(url);
  return text.includes("status of 404") && url.includes("/api/v1/clients/");
}
