// node:test follows every promise, to learn which suite a declaration belongs to and which test an uncaught error
// belongs to. That takes up to half of the CPU time of a test, and node:test has no option to turn it off.
import asyncHooks, { type AsyncHook } from "node:async_hooks";
import type * as NodeTest from "node:test";
import { inspect } from "node:util";

let tracking: AsyncHook | undefined;

/** Loads node:test, so that its tracking can be paused. No module may have imported it before. */
export function loadNodeTest(): Pick<typeof NodeTest, "describe" | "test"> {
  const { createHook } = asyncHooks;
  // node:test keeps the function that it finds while it loads, and calls it when the first test is declared.
  asyncHooks.createHook = (callbacks) => {
    // An error that belongs to no test still fails the run, but node:test reports it without its stack.
    process.on("uncaughtException", printError).on("unhandledRejection", printError);
    tracking = createHook(callbacks);
    return tracking;
  };
  const loaded = process.getBuiltinModule("node:test");
  asyncHooks.createHook = createHook;
  return loaded;
}

function printError(error: unknown): void {
  process.stderr.write(`uncaught: ${inspect(error)}\n`);
}

/** Call this when a file has declared its tests. */
export function pauseTracking(): void {
  tracking?.disable();
}

/** Call this before more tests are declared. */
export function resumeTracking(): void {
  tracking?.enable();
}
