/** The `akasa` command. */
export { ExitCode } from "./exit-code.ts";
export { run } from "./program.ts";
