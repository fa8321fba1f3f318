import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { parse } from "yaml";

const root = join(import.meta.dirname, "..");

interface Job {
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

it("the GitHub jobs together run every part of .ci/run", () => {
  const parts = jobsOf("ci.yml").flatMap(({ strategy }) => strategy?.matrix.part ?? []);
  assert.deepEqual(parts.toSorted(), /^all_parts="(.*)"/m.exec(read(".ci/run"))?.[1]?.split(" ").toSorted());
});

it("every GitHub job in a container lets git read the checkout, which another user owns", () => {
  for (const workflow of readdirSync(join(root, ".github/workflows"))) {
    for (const { steps } of jobsOf(workflow).filter(({ container }) => container !== undefined)) {
      const { uses = "", run = read(`${uses}/action.yml`) } = steps[1] ?? {};
      assert.match(run, /safe\.directory "\$GITHUB_WORKSPACE"/, workflow);
    }
  }
});
