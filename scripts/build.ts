import { spawnSync } from "node:child_process";
import { existsSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildDashboard } from "./build-dashboard.ts";
import { bundle } from "./bundle.ts";
import { pruneDeclarations } from "./prune-declarations.ts";

// Builds JavaScript and declarations into dist/ for the published package, because Node.js does not run TypeScript
// under node_modules.
const root = join(import.meta.dirname, "..");
const stamp = join(root, "dist/built.txt");
// A test that makes a package uses the build that the test runner found up to date. Other tests are running that build.
if (process.env["TEST_PROGRAM"] === "build" && existsSync(stamp)) process.exit(0);
const began = new Date();
rmSync(join(root, "dist"), { recursive: true, force: true });
const tsc = join(root, "node_modules/typescript/bin/tsc");
// `npm run check` checks the types. With isolatedDeclarations, the output does not depend on that check.
const words = [tsc, "-p", "tsconfig.build.json", "--noCheck"];
const { status, error } = spawnSync(process.execPath, words, { cwd: root, stdio: "inherit" });
if (error !== undefined) throw error;
process.exitCode = status ?? 1;
if (status === 0) {
  await bundle();
  pruneDeclarations(join(root, "dist"), ["mod.d.ts", "sink.d.ts"]);
  await buildDashboard();
  // bin/akasa.js compares timestamps: a source file that changed after the compiler read it must be newer.
  writeFileSync(stamp, "bin/akasa.js runs this build while no source is newer than this file.\n");
  utimesSync(stamp, began, began);
}
