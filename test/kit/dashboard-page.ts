import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { type Browser, chromium, type Page } from "playwright-core";
import { SkipTest } from "./skip-test.ts";

const program = "/usr/bin/chromium";
/** Names that end in .test lead to this machine, without the privileges that browsers give to localhost. */
const args = ["--host-resolver-rules=MAP *.test 127.0.0.1", "--no-proxy-server"];
const checker = createRequire(import.meta.url).resolve("axe-core/axe.min.js");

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
}

/** Debian's Chromium, started when the first page is opened. Each page has its own cookies. */
export class DashboardBrowser implements AsyncDisposable {
  #browser: Promise<Browser> | null = null;

  /** Throws SkipTest without Chromium. */
  async open(
    url: string,
    size: { readonly width: number; readonly height: number } = { width: 1200, height: 900 },
  ): Promise<DashboardPage> {
    if (!existsSync(program)) throw new SkipTest(`${program} is not installed (Debian package chromium)`);
    const browser = await (this.#browser ??= chromium.launch({ executablePath: program, args }));
    const context = await browser.newContext({ viewport: size, locale: "en-GB" });
    const page = await context.newPage();
    const errors: string[] = [];
    page.on("console", (message) => {
      if (message.type() === "error") errors.push(message.text());
    });
    page.on("pageerror", (error) => errors.push(error.message));
    await page.goto(url);
    return {
      page,
      errors,
      async faults() {
        // As a debugger would, since the page lets no foreign scripts in.
        await page.evaluate(await scriptOf(checker));
        const violations = (await page.evaluate("axe.run().then(({ violations }) => violations)")) as Violation[];
        return violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html ?? ""}`);
      },
      [Symbol.asyncDispose]: () => context.close(),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#browser)?.close();
  }
}

async function scriptOf(path: string): Promise<string> {
  const { readFile } = await import("node:fs/promises");
  return readFile(path, "utf8");
}
