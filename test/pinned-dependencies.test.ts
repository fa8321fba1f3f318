import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

interface Manifest {
  readonly version: string;
  readonly dependencies: Readonly<Record<string, string>>;
}

function read(name: string): unknown {
  return JSON.parse(readFileSync(join(import.meta.dirname, "..", name), "utf8"));
}

const { dependencies } = read("package.json") as Manifest;
const { packages } = read("package-lock.json") as { readonly packages: Readonly<Record<string, Manifest>> };

// docs/decisions/0006-dependencies.md gives the reason for each.
describe("a dependency that Akasa uses beyond its public API", () => {
  for (const name of ["@marcbachmann/cel-js", "classic-level", "mqtt"]) {
    it(`is pinned to the tested version: ${name}`, () => {
      assert.match(dependencies[name] ?? "", /^\d+\.\d+\.\d+$/);
      assert.equal(dependencies[name], packages[`node_modules/${name}`]?.version);
    });
  }
});
