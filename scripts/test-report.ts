import { relative, resolve } from "node:path";
import type { EventData } from "node:test";
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";
import { areSkipsChecked, isExpectedSkip, unexpectedSkipLine } from "./expected-skips.ts";

type Ended = EventData.TestPass | EventData.TestFail;
type Named = Pick<Ended, "name" | "file" | "entryFile">;

/** Lines of each failure to repeat at the end, because CI often keeps only the tail of a long log. */
const repeatedLinesMax = 12;

/** The results of one test file. */
interface FileResult {
  readonly file: string;
  tests: number;
  failed: number;
  milliseconds: number;
}

/**
 * Prints one line per test file and each failure in full. Ends with the failures, each distinct skip reason and Node's
 * own summary (`ℹ tests 12`). Resolves with true if all tests passed and, in CI, every skip was expected.
 */
export async function reportTests(
  events: AsyncIterable<TestEvent>,
  root: string,
  write: (text: string) => void = (text) => void process.stdout.write(text),
): Promise<boolean> {
  const report = new Report(root, write);
  for await (const event of events) report.take(event);
  return report.passed;
}

class Report {
  readonly #root: string;
  readonly #write: (text: string) => void;
  readonly #failures: string[] = [];
  readonly #skipped = new Map<string, number>();
  readonly #checksSkips = areSkipsChecked();
  #hasUnexpectedSkip = false;
  /** The most recently started test that is still running, by file. */
  readonly #running = new Map<string, string>();
  #current: FileResult | undefined;
  #summarised = false;
  #success = false;

  constructor(root: string, write: (text: string) => void) {
    this.#root = root;
    this.#write = write;
  }

  /** Whether the run completed without failures. */
  get passed(): boolean {
    return this.#success && !this.#hasUnexpectedSkip;
  }

  take(event: TestEvent): void {
    switch (event.type) {
      case "test:dequeue":
        if (!this.#isWholeFile(event.data)) this.#running.set(this.#fileOf(event.data), event.data.name);
        break;
      case "test:complete":
        if (!this.#isWholeFile(event.data)) this.#running.delete(this.#fileOf(event.data));
        break;
      case "test:pass":
        this.#count(event.data, false);
        this.#noteSkipped(event.data);
        break;
      case "test:fail":
        this.#count(event.data, event.data.todo === undefined);
        this.#noteFailure(event.data);
        this.#noteSkipped(event.data);
        break;
      case "test:stdout":
      case "test:stderr":
        this.#write(event.data.message);
        break;
      case "test:diagnostic":
        // Events without a file summarize the whole run.
        if (event.data.file !== undefined) break;
        this.#beginSummary();
        this.#write(`ℹ ${event.data.message}\n`);
        break;
      case "test:summary":
        if (event.data.file === undefined) this.#success = event.data.success;
        break;
      default:
        break;
    }
  }

  #count(test: Ended, failed: boolean): void {
    const file = this.#fileOf(test);
    if (this.#current?.file !== file) {
      this.#endFile();
      this.#current = { file, tests: 0, failed: 0, milliseconds: 0 };
    }
    if (test.details.type !== "suite") {
      this.#current.tests++;
      if (failed) this.#current.failed++;
    }
    if (test.nesting === 0) this.#current.milliseconds += test.details.duration_ms;
  }

  #endFile(): void {
    if (this.#current === undefined) return;
    const { file, tests, failed, milliseconds } = this.#current;
    const count = failed > 0 ? `${failed} of ${tests} failed` : `${tests}`;
    this.#write(`${failed > 0 ? "✖" : "✔"} ${file} (${count}, ${Math.round(milliseconds)} ms)\n`);
    this.#current = undefined;
  }

  /** A skipped suite counts once, because its tests are never declared. A `todo` test cannot fail, so it counts too. */
  #noteSkipped(test: Ended): void {
    const skip = test.skip ?? test.todo ?? false;
    if (skip === false) return;
    const reason = typeof skip === "string" && skip !== "" ? skip : "no reason given";
    this.#skipped.set(reason, (this.#skipped.get(reason) ?? 0) + 1);
    if (!this.#checksSkips || isExpectedSkip(reason)) return;
    this.#hasUnexpectedSkip = true;
    this.#failures.push(unexpectedSkipLine(`${this.#fileOf(test)} ${test.name}`, reason));
  }

  #noteFailure(test: EventData.TestFail): void {
    const { error } = test.details;
    // The subtests have already reported their failures.
    if ("failureType" in error && error.failureType === "subtestsFailed") return;
    // A test defined by a wrapper reports the wrapper's line number.
    const place = test.line === undefined || test.file !== (test.entryFile ?? test.file) ? "" : `:${test.line}`;
    const cause = typeof error.cause === "string" ? error.cause : inspect(error.cause ?? error.message);
    const file = this.#fileOf(test);
    const title = this.#isWholeFile(test) ? this.#titleOfFile(file) : `${file}${place} ${test.name}`;
    const lines = [`✖ ${title}\n`, ...cause.split("\n").map((line) => `    ${line}\n`)];
    this.#write(lines.join(""));
    this.#failures.push(lines.slice(0, repeatedLinesMax).join(""));
  }

  #titleOfFile(file: string): string {
    const running = this.#running.get(file);
    return running === undefined ? `${file} has failed outside its tests` : `${file} has ended in: ${running}`;
  }

  /** Node.js reports each file's process as a test named after the file. */
  #isWholeFile(test: Named): boolean {
    return relative(this.#root, resolve(this.#root, test.name)) === this.#fileOf(test);
  }

  #beginSummary(): void {
    if (this.#summarised) return;
    this.#summarised = true;
    this.#endFile();
    if (this.#failures.length > 0) this.#write(`\nfailed:\n${this.#failures.join("")}\n`);
    for (const [reason, count] of this.#skipped) this.#write(`﹣ skipped ${count}: ${reason}\n`);
  }

  #fileOf({ entryFile, file }: Named): string {
    const path = entryFile ?? file;
    return path === undefined ? "somewhere" : relative(this.#root, path);
  }
}
