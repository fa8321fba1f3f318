import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { brotliCompressSync, constants, gzipSync } from "node:zlib";

const root = join(import.meta.dirname, "..");
const output = join(root, "dist/dashboard");
/** Holds the fingerprint of the sources of the last build. It is outside the folder that the broker serves. */
const stamp = join(root, "node_modules/.cache/dashboard-build.txt");
/** The dashboard may also import src/foundation/base. */
const inputs = [
  "dashboard/**/*.{ts,tsx,css,html,svg}",
  "src/foundation/base/**/*.ts",
  "package-lock.json",
  "scripts/build-dashboard.ts",
];

function fingerprint(): string {
  const hash = createHash("sha256");
  for (const file of globSync(inputs, { cwd: root }).toSorted())
    hash.update(file).update(readFileSync(join(root, file)));
  // Another build, for example from an older commit, may have replaced the output.
  const page = join(output, "index.html");
  return hash.update(existsSync(page) ? readFileSync(page) : "").digest("hex");
}

/** Writes through a temporary file outside the served folder, so that a running broker never sees a partial file. */
function publish(path: string, content: string | Uint8Array): void {
  const temporary = join(root, `dist/.dashboard-${process.pid}`);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(temporary, content);
  renameSync(temporary, path);
}

/** A package's section of licenses.md, in Vite's format. */
function licenseSectionOf(name: string): string {
  const read = (file: string): string => readFileSync(join(root, "node_modules", name, file), "utf8");
  const { version, license } = JSON.parse(read("package.json")) as { version: string; license: string };
  return `\n## ${name} - ${version} (${license})\n\n${read("LICENSE")}`;
}

/** Returns `name@version` for each package that the last build bundled, according to the build's list of licenses. */
export function dashboardPackages(): readonly string[] {
  const headings = readFileSync(join(output, "licenses.md"), "utf8").matchAll(/^## (\S+) - (\d\S*)/gm);
  return Array.from(headings, ([, name, version]) => `${name}@${version}`);
}

/** Returns the content of each output file by its relative path. */
async function compile(): Promise<Map<string, string | Uint8Array>> {
  const { build } = await import("vite");
  const result = await build({
    configFile: false,
    root: join(root, "dashboard"),
    base: "./",
    logLevel: "warn",
    oxc: { jsx: { runtime: "automatic", importSource: "preact" } },
    build: {
      write: false,
      license: { fileName: "licenses.md" },
      assetsInlineLimit: 0,
      // The first versions with light-dark().
      cssTarget: ["chrome123", "firefox120", "safari17.5"],
    },
  });
  if (!("output" in result)) throw new Error("the dashboard build has no single output");
  const files = new Map(result.output.map((file) => [file.fileName, file.type === "chunk" ? file.code : file.source]));
  // Vite lists only the licenses of scripts.
  files.set("licenses.md", String(files.get("licenses.md")) + licenseSectionOf("@fontsource-variable/inter"));
  for (const [name, content] of files) {
    if (!/\.(?:js|css)$/.test(name)) continue;
    files.set(`${name}.gz`, gzipSync(content, { level: 9 }));
    files.set(`${name}.br`, brotliCompressSync(content, { params: { [constants.BROTLI_PARAM_QUALITY]: 10 } }));
  }
  return files;
}

/**
 * Builds the dashboard into dist/dashboard, which the HTTP listener serves, unless the build is up to date. Several
 * processes may call it concurrently: the same sources give the same files, and only files of other builds are deleted.
 */
export async function buildDashboard(): Promise<void> {
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === fingerprint()) return;
  const files = await compile();
  // The page comes last, because it refers to the other files.
  const ordered = [...files].toSorted(([a], [b]) => Number(a === "index.html") - Number(b === "index.html"));
  for (const [name, content] of ordered) publish(join(output, name), content);
  for (const name of globSync("**", { cwd: output })) {
    const isFile = statSync(join(output, name), { throwIfNoEntry: false })?.isFile() === true;
    if (isFile && !files.has(name.replaceAll("\\", "/"))) rmSync(join(output, name), { force: true });
  }
  mkdirSync(dirname(stamp), { recursive: true });
  // The file may be a hard link that another checkout shares.
  rmSync(stamp, { force: true });
  writeFileSync(stamp, fingerprint());
}

if (import.meta.main) await buildDashboard();
