import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { parse } from "yaml";

const root = join(import.meta.dirname, "..");

interface Job {
  readonly uses?: string;
  readonly needs?: readonly string[];
  readonly container?: object;
  readonly strategy?: { readonly matrix: { readonly part?: readonly string[] } };
  readonly steps: readonly { readonly uses?: string; readonly run?: string }[];
}

function read(path: string): string {
  return readFileSync(join(root, path), "utf8");
}

function jobsOf(workflow: string): Job[] {
  return Object.values((parse(read(`.github/workflows/${workflow}`)) as { jobs: Record<string, Job> }).jobs);
}

for (const [workflow, command] of [
  ["ci.yml", "bash .ci/run $"],
  ["full.yml", "bash .ci/run --full $"],
] as const) {
  it(`the jobs of ${workflow} together run every part of .ci/run`, () => {
    const jobs = jobsOf(workflow).filter(({ steps }) => steps.some(({ run }) => run?.startsWith(command) === true));
    const parts = jobs.flatMap(({ strategy }) => strategy?.matrix.part?.join(" ").split(" ") ?? []);
    assert.deepEqual(parts.toSorted(), /^all_parts="(.*)"/m.exec(read(".ci/run"))?.[1]?.split(" ").toSorted());
  });
}

it("a release is drafted only after all tiers have passed", () => {
  const { jobs } = parse(read(".github/workflows/release.yml")) as { jobs: Record<string, Job> };
  assert.ok(jobs["draft"]?.needs?.some((name) => jobs[name]?.uses === "./.github/workflows/full.yml"));
});

it("every GitHub job in a container lets git read the checkout, which another user owns", () => {
  for (const workflow of readdirSync(join(root, ".github/workflows"))) {
    for (const { steps } of jobsOf(workflow).filter(({ container }) => container !== undefined)) {
      const { uses = "", run = read(`${uses}/action.yml`) } = steps[1] ?? {};
      assert.match(run, /safe\.directory "\$GITHUB_WORKSPACE"/, workflow);
    }
  }
});
