import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { run, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { scenario } from "../../system/kit/scenario.ts";
import { succeed } from "../released.ts";

const minutes = 60_000;
const root = join(import.meta.dirname, "../../..");

/**
 * What is built twice: the packages that hold everything else, but for the addons of other systems. Those come from the
 * same compiler, which takes minutes for each.
 */
const built = ["deb", "binary"];

scenario(
  "a fresh clone in another folder builds the same files, byte for byte",
  async () => {
    const changes = execFileSync("git", ["status", "--porcelain"], { cwd: root, encoding: "utf8" });
    if (changes !== "") throw new SkipTest("a clone lacks the changes that are not committed");
    const original = temporaryFolder("release-first");
    await succeed(process.execPath, join(root, "scripts/release.ts"), "--output", original, ...built);
    const first = readFileSync(join(original, "SHA256SUMS"), "utf8").split("\n");
    const [clone, output] = [join(temporaryFolder("release-clone"), "akasa"), temporaryFolder("release-again")];
    execFileSync("git", ["clone", "--quiet", "--depth=1", `file://${root}`, clone]);
    for (const words of [
      // What `npm ci` builds besides Node.js, the release builds itself.
      ["ci", "--no-audit", "--no-fund", "--ignore-scripts"],
      ["rebuild", "node"],
      ["run", "release", "--", "--output", output, ...built],
    ]) {
      const {
        exitCode,
        output: told,
        errors,
      } = await run("npm", ["--prefix", clone, ...words], {
        within: 15 * minutes,
      }).finished;
      assert.equal(exitCode, 0, told + errors);
    }
    const second = readFileSync(join(output, "SHA256SUMS"), "utf8").trim().split("\n");
    assert.equal(second.length, built.length + 1, "with the list of what is inside");
    for (const line of second) assert.ok(first.includes(line), `${line} is not in ${first.join("; ")}`);
  },
  { within: 30 * minutes },
);
