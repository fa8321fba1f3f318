import { build } from "esbuild";

for (const [format, outfile] of Object.entries({ esm: "bundle.mjs", cjs: "bundle.cjs" })) {
  const stdin = { contents: 'import "akasa";', resolveDir: import.meta.dirname };
  const options = { absWorkingDir: import.meta.dirname, bundle: true, platform: "node", logLevel: "error" };
  // The optional database clients are not installed.
  await build({
    ...options,
    stdin,
    format,
    outfile,
    external: ["@platformatic/kafka", "mysql2", "onnxruntime-web", "pg"],
  });
}
