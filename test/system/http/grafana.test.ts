import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { startTestAdmin } from "../../kit/admin-under-test.ts";
import { temporaryFolder } from "../../kit/temporary-folder.ts";

interface Dashboard {
  readonly panels: readonly { readonly title: string; readonly targets?: readonly { readonly expr: string }[] }[];
  readonly templating: { readonly list: readonly Readonly<Record<string, unknown>>[] };
}

const file = new URL("../../../docs/reference/grafana-dashboard.json", import.meta.url);
const { panels, templating } = JSON.parse(readFileSync(file, "utf8")) as Dashboard;

test('"All" in the Grafana dashboard selects only processes that export akasa_build_info', () => {
  const variables = templating.list.filter(({ includeAll }) => includeAll === true);
  assert.equal(variables.length, 2);
  for (const { definition, allValue } of variables) {
    assert.match(String(definition), /^label_values\(akasa_build_info\b/);
    // Without a custom value, Grafana expands "All" to the results of the query.
    assert.equal(allValue, undefined);
  }
});

test("every metric and label that the Grafana dashboard asks for is in /metrics", async () => {
  const expressions = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
  assert.ok(expressions.length > 20);
  await using admin = await startTestAdmin({
    durability: "local",
    data_dir: temporaryFolder("grafana"),
    streams: { s: { filter: "a" } },
    queues: { q: { filter: "b" } },
  });
  const families = await admin.scrape();
  for (const expression of expressions) {
    for (const [, name = ""] of expression.matchAll(/\b((?:akasa|process|nodejs)_\w+)\{/g)) {
      assert.ok(families.has(name.replace(/_bucket$/, "")), `${name} in ${expression}`);
    }
    const labels = /\bby \(([^)]*)\)/.exec(expression)?.[1]?.split(", ") ?? [];
    const text = await (await fetch(`${admin.url}/metrics`)).text();
    for (const label of labels.filter((one) => one !== "instance" && one !== "flow")) {
      assert.match(text, new RegExp(`[{,]${label}="`), `${label} in ${expression}`);
    }
  }
});
