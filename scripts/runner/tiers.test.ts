import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { isTestGroup, testFilesOf, testGroups } from "../test-groups.ts";
import { areas } from "./areas.ts";
import { costlyFiles } from "./costly-files.ts";
import { fullTierFiles } from "./full-tier.ts";
import { labelsOf } from "./job.ts";
import { jobsOfPart, parts } from "./parts.ts";
import { Report } from "./report.ts";
import { type Check, tierOf, tiers } from "./tiers.ts";

const root = join(import.meta.dirname, "../..");
const testFiles = Object.keys(testGroups).filter(isTestGroup).flatMap(testFilesOf);

async function planned(includes: (check: Check) => boolean): Promise<string[]> {
  const context = { includes, report: new Report(() => {}), env: {} };
  const jobs = await Promise.all(parts.map((part) => jobsOfPart(part, context)));
  return jobs.flat().flatMap(labelsOf).toSorted();
}

const everything = await planned(() => true);

it("the parts together run every test file once in the default setup", () => {
  assert.deepEqual(
    everything.filter((label) => !label.includes(" ") && label.endsWith(".test.ts")),
    testFiles.toSorted(),
  );
});

it("the tiers together run every job once", async () => {
  const byTier = await Promise.all(tiers.map((tier) => planned((check) => tierOf(check) === tier)));
  assert.deepEqual(byTier.flat().toSorted(), everything);
});

it("a new test of any group runs on every change", () => {
  for (const group of Object.keys(testGroups))
    assert.notEqual(tierOf({ file: "new.test.ts", group, variant: {} }), "full");
});

it("the lists of the tiers name only files that exist", () => {
  assert.deepEqual(
    [...costlyFiles, ...fullTierFiles].filter((file) => !existsSync(join(root, file))),
    [],
  );
});

it("every system test is in the folder of an area", () => {
  assert.deepEqual(readdirSync(join(root, "test/system")).toSorted(), [...Object.keys(areas), "kit"].toSorted());
});

it("every path of an area selects tests", () => {
  const prefixes = Object.values(areas).flat();
  assert.deepEqual(
    prefixes.filter((prefix) => !testFiles.some((file) => file.startsWith(prefix))),
    [],
  );
});

it(".ci/run runs every part", () => {
  const script = readFileSync(join(root, ".ci/run"), "utf8");
  const looped = (script.match(/(?<=^for part in )[a-z ]+(?=;)/gm) ?? []).flatMap((names) => names.split(" "));
  assert.deepEqual(["quick", ...looped], parts);
  assert.ok(script.includes(`all_parts="check ${parts.join(" ")}"`));
});
