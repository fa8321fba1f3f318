import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { conformanceDocs } from "./conformance-coverage.ts";
import { apiDocs } from "./generate-api-docs.ts";
import { cliDocs } from "./generate-cli-docs.ts";
import { configDocs } from "./generate-config-docs.ts";
import { embeddingDocs } from "./generate-embedding-docs.ts";
import { hooksDocs } from "./generate-hooks-docs.ts";
import { metricsDocs } from "./generate-metrics-docs.ts";
import { problemDocs } from "./generate-problem-docs.ts";

const root = join(import.meta.dirname, "..");

/** Everything in the repository that is generated: each generator returns file contents by path. */
const generators: readonly (() => Map<string, string>)[] = [
  apiDocs,
  cliDocs,
  configDocs,
  conformanceDocs,
  embeddingDocs,
  hooksDocs,
  metricsDocs,
  problemDocs,
];

/** The generated files that are out of date. */
function staleFiles(): Map<string, string> {
  const files = generators.flatMap((generate) => [...generate()]);
  return new Map(
    files.filter(([path, content]) => {
      const file = join(root, path);
      return !existsSync(file) || readFileSync(file, "utf8") !== content;
    }),
  );
}

const { values } = parseArgs({ options: { check: { type: "boolean", default: false } } });
const stale = staleFiles();
if (values.check) {
  for (const path of stale.keys()) process.stdout.write(`${path} is stale; run npm run docs\n`);
  if (stale.size > 0) process.exitCode = 1;
} else {
  for (const [path, content] of stale) {
    writeFileSync(join(root, path), content);
    process.stdout.write(`${path}\n`);
  }
}
