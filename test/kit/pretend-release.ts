// With `--import`, turns each thread of a node into the release that TEST_NODE_RELEASE names.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Encodings } from "../../src/server/cluster/mod.ts";
import { akasaMain, usesBuild } from "./akasa-main.ts";
import { type Release, releasesFrom } from "./next-release.ts";

/** The encodings that {@link akasaMain} uses. The build exports them from a chunk, under a generated name. */
async function encodingsInUse(): Promise<Encodings> {
  if (!usesBuild) return (await import("../../src/server/cluster/mod.ts")).encodings;
  for (const chunk of globSync(join(dirname(akasaMain), "cluster-*.js"))) {
    const name = /^export \{.* encodings(?:\$out)? as ([\w$]+)/m.exec(readFileSync(chunk, "utf8"))?.[1];
    if (name !== undefined) return Reflect.get((await import(chunk)) as object, name) as Encodings;
  }
  return assert.fail("no chunk of the build exports the encodings");
}

const wanted = process.env["TEST_NODE_RELEASE"];
if (wanted !== undefined) {
  const encodings = await encodingsInUse();
  Object.assign(encodings, releasesFrom(encodings)[wanted as Release]);
}
