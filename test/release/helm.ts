import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachedCondaTool } from "../kit/cached-tool.ts";
import { SkipTest, temporaryFolder } from "../kit/mod.ts";

const original = join(import.meta.dirname, "../../packaging/helm/akasa");

/** Helm from the PATH, or else from conda-forge. */
async function findHelm(): Promise<string | null> {
  if (spawnSync("helm", ["version"]).status === 0) return "helm";
  const installed = await cachedCondaTool("kubernetes-helm");
  return installed.ok ? join(installed.folder, "bin/helm") : null;
}

const helm = await findHelm();

/** The equivalent of {@link manifests} for Helm's Python library. */
const library = `
import json, sys, helm_python as helm
chart, values = sys.argv[1], json.loads(sys.argv[2])
found = [one for one in helm.lint(chart, values=values, strict=True)["messages"] if one["severity"] > 1]
if found: sys.exit(json.dumps(found))
with helm.Chart.load(chart) as loaded:
    files = loaded.render(values=values, name="mqtt").items()
    print("\\n---\\n".join(text for path, text in files if path.endswith(".yaml")))
`;

function run(program: string, words: readonly string[]): string {
  const { error, status, stdout, stderr } = spawnSync(program, words, { encoding: "utf8" });
  if (error !== undefined || stderr.includes("No module named")) {
    throw new SkipTest("helm is missing: go install helm.sh/helm/v4/cmd/helm@latest, or pip install helm-python-sdk");
  }
  assert.equal(status, 0, stdout + stderr);
  return stdout;
}

/** A copy of the chart whose `lookup` finds this StatefulSet, as it would on an API server. */
export function chartWithInstalled(statefulSet: object): string {
  const copy = join(temporaryFolder("helm"), "akasa");
  cpSync(original, copy, { recursive: true });
  const lookup = 'lookup "apps/v1" "StatefulSet" .Release.Namespace (include "akasa.name" .)';
  for (const file of globSync(join(copy, "templates/*"))) {
    writeFileSync(file, readFileSync(file, "utf8").replaceAll(lookup, `fromJson \`${JSON.stringify(statefulSet)}\``));
  }
  return copy;
}

/** Lints the chart with these values, and returns the rendered manifests. */
export function manifests(values: string, chart: string = original): string {
  if (helm === null) return run("python3", ["-c", library, chart, values]);
  const file = join(temporaryFolder("helm"), "values.yaml");
  writeFileSync(file, values);
  run(helm, ["lint", "--strict", chart, "--values", file]);
  return run(helm, ["template", "mqtt", chart, "--kube-version", "1.30.0", "--values", file]);
}
