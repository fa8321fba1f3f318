/** The `akasa` command. */
export { run } from "./program.ts";
