import { globSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { build, type Rolldown } from "vite";
import { constantBindings } from "./constant-bindings.ts";
import { layerChunks } from "./layer-chunks.ts";

const root = join(import.meta.dirname, "..");
const dist = join(root, "dist");
const made = join(dist, ".bundle");

/** Entry points: files that are run directly or imported from the package. Other code goes into a few shared chunks. */
const entries = { main: "admin/cli/main.js", library: "mod.js", sink: "sink.js" };

/** This library has over 500 files, which took a fifth of the start of a broker with an HTTP listener. */
const bundledLibrary = "typebox";

/** Worker thread entry points, by name. Callers locate them with `threadProgram`. */
function threadPrograms(): [name: string, file: string][] {
  return globSync("**/*.js", { cwd: dist }).flatMap((file) => {
    const named = readFileSync(join(dist, file), "utf8").matchAll(/\bthreadProgram\("([\w-]+)"/g);
    return Array.from(named, ([, name = ""]): [string, string] => [name, join(dirname(file), `${name}.js`)]);
  });
}

/** Returns the chunks of a build. Without the `names` of chunks, the build is a draft, which is not written. */
async function buildChunks(names: ReadonlyMap<string, string> | null): Promise<Rolldown.OutputChunk[]> {
  const isDraft = names === null;
  const inputs = [...Object.entries(entries), ...threadPrograms()];
  const result = await build({
    configFile: false,
    root,
    publicDir: false,
    logLevel: "warn",
    plugins: isDraft ? [] : [constantBindings()],
    ssr: { noExternal: [bundledLibrary] },
    build: {
      ssr: true,
      license: { fileName: "licenses.md" },
      write: !isDraft,
      outDir: made,
      emptyOutDir: true,
      minify: false,
      target: "node24",
      rolldownOptions: {
        input: Object.fromEntries(inputs.map(([name, file]) => [name, join(dist, file)])),
        external: (id) => !id.startsWith(".") && !isAbsolute(id) && id.split("/")[0] !== bundledLibrary,
        output: {
          entryFileNames: "[name].js",
          chunkFileNames: "[name]-[hash].js",
          codeSplitting: {
            groups: [
              { debugName: "layers", name: (id) => names?.get(id) ?? null, includeDependenciesRecursively: false },
            ],
          },
          // Vite's default turns every top-level `const` into a `var`, which V8 cannot fold.
          topLevelVar: false,
          // Every thread keeps the source of its modules in memory, with two bytes per character if one of them is not
          // Latin-1. Editors read the doc comments from the declarations.
          comments: { jsdoc: false },
          minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
          // Added to every file, because a user's bundler may reorder the files.
          banner: 'import "../../unbundled.js";',
        },
      },
    },
  });
  return (result as Rolldown.RolldownOutput).output.filter((file) => file.type === "chunk");
}

/**
 * Bundles the compiler's output into a few files, because each file costs Node.js about 0.25 ms and several kilobytes.
 * The bundles keep the directory depth of the original files, so that relative paths stay valid.
 */
export async function bundle(): Promise<void> {
  await buildChunks(layerChunks(await buildChunks(null), dist));
  const kept = ["required-node.js", "unbundled.js", "dashboard/**", ".bundle/**"];
  for (const file of globSync("**/*.js", { cwd: dist, exclude: kept })) rmSync(join(dist, file));
  for (const name of readdirSync(made)) renameSync(join(made, name), join(dist, "admin/cli", name));
  rmSync(made, { recursive: true });
  // Report an unsupported Node.js version before any other code loads.
  writeFileSync(join(dist, "mod.js"), 'import "./required-node.js";\nexport * from "./admin/cli/library.js";\n');
  writeFileSync(join(dist, "sink.js"), 'import "./required-node.js";\nexport * from "./admin/cli/sink.js";\n');
}
