import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { temporaryFolder } from "../test/kit/temporary-folder.ts";

interface Manifest {
  readonly files: readonly string[];
  readonly scripts: Readonly<Record<string, string>>;
}

const manifest = JSON.parse(readFileSync(join(import.meta.dirname, "../package.json"), "utf8")) as Manifest;

/** A folder where nothing can be built, because Node.js ends with `code` there; with or without sources. */
function cloneWith(code: number, hasSources = true): string {
  const clone = temporaryFolder("prepare");
  for (const folder of ["scripts", "node_modules/.bin", "node_modules/typescript", "node_modules/node/bin"]) {
    mkdirSync(join(clone, folder), { recursive: true });
  }
  writeFileSync(join(clone, "package.json"), '{ "type": "module" }');
  writeFileSync(join(clone, "node_modules/node/bin/node"), `#!/bin/sh\nexit ${code}\n`, { mode: 0o755 });
  if (hasSources) writeFileSync(join(clone, "scripts/build.ts"), "");
  copyFileSync(join(import.meta.dirname, "prepare.js"), join(clone, "scripts/prepare.js"));
  return clone;
}

/** Answers how npm's script ends there. */
function prepare(command: string, clone: string, options: readonly string[] = []): number | null {
  const env = { ...process.env, npm_command: command };
  return spawnSync(process.execPath, [...options, join(clone, "scripts/prepare.js")], { env }).status;
}

describe("a build that fails", { skip: process.platform === "win32" && "its programs are no scripts" }, () => {
  it("leaves a clone that runs its sources, and no package without its content", () => {
    assert.equal(prepare("ci", cloneWith(3)), 0);
    assert.equal(prepare("pack", cloneWith(3)), 3);
  });

  it("is explained if Node.js lacks a library, because then nothing runs", () => {
    assert.equal(prepare("ci", cloneWith(127)), 1);
  });
});

it("an unpacked package installs its dependencies: it has the scripts that npm runs for that, and builds nothing", () => {
  const { files, scripts } = manifest;
  const named = Array.from((scripts["prepare"] ?? "").matchAll(/\S+\.js\b/g), ([script]) => script);
  assert.deepEqual(
    named.filter((script) => !files.some((file) => script === file || script.startsWith(`${file}/`))),
    [],
  );
  assert.equal(prepare("install", cloneWith(3, false)), 0);
});

it("the scripts of npm need no POSIX shell: Windows gets the one word that it lacks", () => {
  const words = Object.values(manifest.scripts).flatMap((script) =>
    script.split(" && ").map((part) => part.split(" ")[0]),
  );
  assert.deepEqual([...new Set(words)].toSorted(), ["exec", "node", "npm"]);
  assert.doesNotMatch(Object.values(manifest.scripts).join("\n"), /['$;|`<>*]/);
  const clone = cloneWith(3);
  const windows = 'data:text/javascript,Object.defineProperty(process, "platform", { value: "win32" })';
  assert.equal(prepare("ci", clone, ["--import", windows]), 0);
  assert.equal(readFileSync(join(clone, "node_modules/.bin/exec.cmd"), "utf8"), "@%*\r\n");
});

it("the commands with which one begins need no POSIX shell either", () => {
  for (const name of ["README.md", "README-CN.md", "docs/guide/getting-started.md"]) {
    const text = readFileSync(join(import.meta.dirname, "..", name), "utf8");
    const blocks = Array.from(text.matchAll(/^```sh\n(.*?)^```/gms), ([, block = ""]) => block);
    const first = blocks.slice(0, 3).join("");
    assert.match(first, /npm start/);
    // cmd.exe treats ' as part of the word. PowerShell 5 has no &&, so a page that uses it has to say so.
    assert.doesNotMatch(first, text.includes("PowerShell 5") ? /'/ : /'|&&/, name);
  }
});
