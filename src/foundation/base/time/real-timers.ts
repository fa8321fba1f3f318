import { Socket } from "node:net";
import timers from "node:timers";
import { scheduler } from "node:timers/promises";
import { runtimeName } from "../runtime.ts";

// Test runners replace the timer functions, both the globals and the exports of node:timers. An embedded broker must
// keep serving its sockets regardless, so this module keeps the functions that it finds on import. If those are fakes
// already, it uses other APIs that run on Node's internal timers.
const { setImmediate: importedImmediate, setTimeout: importedTimeout } = timers;

/** A real timer shows up among the active resources of the event loop; a fake does not. */
function isReal(start: () => () => void): boolean {
  // Other runtimes do not list their resources.
  if (runtimeName() !== "Node.js") return true;
  const before = process.getActiveResourcesInfo().length;
  const cancel = start();
  const after = process.getActiveResourcesInfo().length;
  cancel();
  return after > before;
}

function noop(): void {}

const hasRealImmediate = isReal(() => {
  const immediate = importedImmediate(noop);
  return () => timers.clearImmediate(immediate);
});

const hasRealTimeout = isReal(() => {
  const timeout = importedTimeout(noop, 0);
  return () => timers.clearTimeout(timeout);
});

/** Calls `run` after the pending I/O callbacks, like `setImmediate`, even if fake timers are installed. */
export const runImmediately: (run: () => void) => void = hasRealImmediate
  ? (run) => void importedImmediate(run)
  : (run) => void scheduler.yield().then(run);

/** Calls `run` once after a delay, even if fake timers are installed. Does not keep the process alive. */
export function runAfter(milliseconds: number, run: () => void): { cancel(): void } {
  if (hasRealTimeout) {
    const timeout = importedTimeout(run, milliseconds).unref();
    return { cancel: () => timeout[Symbol.dispose]() };
  }
  // The idle timeout of a socket that never connects. It holds no file descriptor, and 0 would disable it.
  const socket = new Socket().setTimeout(milliseconds >= 1 ? Math.min(milliseconds, 2 ** 31 - 1) : 1, run);
  return { cancel: () => void socket.setTimeout(0) };
}
