// The seconds that each slow file takes. They decide only the order of the queue, so old values do no harm.
import { appendFileSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { type Job, labelsOf, type TestJob } from "./job.ts";
import type { Result } from "./report.ts";

const root = join(import.meta.dirname, "../..");
const savedFile = join(import.meta.dirname, "durations.json");
const resultsFile = join(root, "node_modules/.cache/test-results.ndjson");

/** Faster files are not listed. */
const savedSecondsMin = 5;

function readSaved(): Map<string, number> {
  return new Map(Object.entries(JSON.parse(readFileSync(savedFile, "utf8")) as Record<string, number>));
}

/** Returns a function that estimates the seconds of a job. */
export function durationEstimator(): (job: Job) => number {
  const saved = readSaved();
  return (job) => {
    const unlisted = (index: number): number => (job.kind === "script" ? 60 : guessSeconds(job, index));
    return labelsOf(job).reduce((seconds, label, index) => seconds + (saved.get(label) ?? unlisted(index)), 0);
  };
}

/** Guesses the seconds of an unlisted file from its group and its size. */
function guessSeconds({ section, files }: TestJob, index: number): number {
  if (/^(?:unit|conformance)/.test(section)) return 0.5;
  if (section === "servers" || section === "sim") return 60;
  return (statSync(resolve(root, files[index] ?? ""), { throwIfNoEntry: false })?.size ?? 0) / 1000;
}

/** Keeps the results of a run for {@link saveDurations}, until the next `npm ci`. */
export function recordResults(results: readonly Result[]): void {
  mkdirSync(dirname(resultsFile), { recursive: true });
  appendFileSync(resultsFile, results.map((result) => `${JSON.stringify(result)}\n`).join(""));
}

/** Updates durations.json from the latest successful result of each file. */
export function saveDurations(): void {
  if (!existsSync(resultsFile)) throw new Error("no results are recorded: run the tests first");
  const durations = readSaved();
  for (const line of readFileSync(resultsFile, "utf8").match(/.+/g) ?? []) {
    const { label, failed, wallSeconds } = JSON.parse(line) as Result;
    if (failed === 0) durations.set(label, Math.round(wallSeconds));
  }
  const kept = [...durations]
    .filter(([label, seconds]) => seconds >= savedSecondsMin && existsSync(join(root, label.replace(/ .*/, ""))))
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(savedFile, `${JSON.stringify(Object.fromEntries(kept), null, 2)}\n`);
}
