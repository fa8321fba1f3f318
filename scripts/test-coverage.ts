// `npm run test:coverage`: lists the code that no test reaches, from V8's block coverage.
import { globSync, statSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative, resolve } from "node:path";
import { type EventData, run } from "node:test";
import { dot } from "node:test/reporters";
import { parseArgs } from "node:util";
import { isTestGroup, testFilesOf } from "./test-groups.ts";

const usage = `npm run test:coverage -- SOURCE... [group or test file...]

Prints the branch coverage of each SOURCE, a file or folder, with the lines and branches that no test reached.
By default, runs the tests in the SOURCE folders. Code in a process that a test kills is not counted.
`;

const root = join(import.meta.dirname, "..");

type FileCoverage = EventData.TestCoverage["summary"]["files"][number];

/** Formats ascending line numbers as `3 7-9`. */
function ranges(lines: readonly number[]): string {
  const all = new Set(lines);
  const firsts = [...all].filter((line) => !all.has(line - 1));
  const lasts = [...all].filter((line) => !all.has(line + 1));
  return firsts.map((first, index) => (first === lasts[index] ? `${first}` : `${first}-${lasts[index]}`)).join(" ");
}

function unreached(places: readonly { readonly line: number; readonly count: number }[]): number[] {
  return places.flatMap(({ line, count }) => (count === 0 ? [line] : [])).toSorted((a, b) => a - b);
}

function describeFile(file: string, coverage: FileCoverage | undefined): string {
  if (coverage === undefined) return `${file}: not loaded\n`;
  const [lines, branches] = [ranges(unreached(coverage.lines)), ranges(unreached(coverage.branches))];
  return (
    `${file}: ${coverage.coveredBranchCount} of ${coverage.totalBranchCount} branches\n` +
    (lines === "" ? "" : `    lines not run: ${lines}\n`) +
    (branches === "" ? "" : `    branches not taken: ${branches}\n`)
  );
}

function isTest(name: string): boolean {
  return isTestGroup(name) || name.endsWith(".test.ts");
}

function filesIn(source: string): string[] {
  const path = resolve(root, source);
  const isFolder = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  return globSync(relative(root, isFolder ? join(path, "**/*.ts") : path), { cwd: root }).toSorted();
}

async function main(): Promise<boolean> {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: { help: { type: "boolean" } } });
  const found = positionals.filter((name) => !isTest(name)).flatMap(filesIn);
  const sources = found.filter((file) => !isTest(file));
  const named = positionals.filter(isTest).flatMap((name) => (isTestGroup(name) ? testFilesOf(name) : [name]));
  const files = (named.length > 0 ? named : found.filter(isTest)).map((file) => resolve(root, file));
  if (values.help === true || sources.length === 0 || files.length === 0) {
    process.stdout.write(usage);
    return values.help === true;
  }
  process.env["AKASA_DURABILITY"] ??= "memory";
  process.env["AKASA_SYS_INTERVAL_SECONDS"] ??= "0";
  // V8 does not count the blocks of functions that come from the compile cache.
  process.env["NODE_DISABLE_COMPILE_CACHE"] = "1";
  const concurrency = availableParallelism();
  const events = run({ cwd: root, files, concurrency, coverage: true, coverageIncludeGlobs: sources });
  const covered = new Map<string, FileCoverage>();
  events.on("test:coverage", ({ summary }) => {
    for (const file of summary.files) covered.set(relative(root, file.path), file);
  });
  const outcome = { passed: false };
  // The last summary covers the whole run.
  events.on("test:summary", ({ success }) => (outcome.passed = success));
  for await (const text of events.compose(dot)) process.stdout.write(String(text));
  for (const file of sources) process.stdout.write(describeFile(file, covered.get(file)));
  return outcome.passed && covered.size > 0;
}

if (!(await main())) process.exitCode = 1;
