// Runs the commands of `CommandFolder`, one after another, so that a test file loads the program once.
import { run } from "../../../src/admin/cli/mod.ts";

const printed = { output: "", errors: "" };
for (const [stream, name] of [
  [process.stdout, "output"],
  [process.stderr, "errors"],
] as const) {
  stream.write = (text: string | Uint8Array, done?: unknown): boolean => {
    printed[name] += Buffer.from(text).toString();
    if (typeof done === "function") (done as () => void)();
    return true;
  };
}

async function runIn({ folder, argv }: { readonly folder: string; readonly argv: readonly string[] }): Promise<void> {
  Object.assign(printed, { output: "", errors: "" });
  process.chdir(folder);
  process.env["XDG_CONFIG_HOME"] = folder;
  const exitCode = await run(argv);
  process.send?.({ exitCode, ...printed });
}

process.on("message", (command: Parameters<typeof runIn>[0]) => void runIn(command));
process.on("disconnect", () => process.exit(0));
