import { withSummary } from "../../../foundation/base/mod.ts";
import { isMapping } from "../../../foundation/config/mod.ts";
import { AmbiguousRejection, LimitedRetry, PartlyWritten, SetupError } from "../driver.ts";

/** A sink in plain JavaScript, whose results no compiler has checked. */
interface UncheckedSink {
  open(settings: unknown): Promise<{
    write(rows: readonly unknown[], signal: AbortSignal): Promise<unknown>;
    readonly isLost?: unknown;
    close(): unknown;
  }>;
}

/** Wraps a plugin's sink, so that a bug in its driver cannot crash the thread that all flows share. */
export function checkedSink(sink: object): UncheckedSink {
  return {
    ...sink,
    async open(settings) {
      const driver = await (sink as UncheckedSink).open(settings);
      return {
        async write(rows, signal) {
          try {
            return checkRefusals((await driver.write(rows, signal)) ?? [], rows);
          } catch (error) {
            checkRowsIn(error, rows);
            throw error;
          }
        },
        get isLost() {
          try {
            return driver.isLost === true;
          } catch {
            // The flow replaces the driver.
            return true;
          }
        },
        // The flow discards the driver even if closing fails.
        close: () => void (async () => driver.close())().catch(() => {}),
      };
    },
  };
}

/** An unclear result pauses the flow, because it may mean that rows were not stored. */
function checkRefusals(result: unknown, rows: readonly unknown[]): unknown {
  const isRefusal = (entry: unknown): boolean =>
    isMapping(entry) && rows.includes(entry["row"]) && typeof entry["reason"] === "string";
  if (Array.isArray(result) && result.every(isRefusal)) return result;
  const text = "the plugin's write() must return nothing, or a list of { row, reason } with rows of the batch";
  throw withSummary(new SetupError(text), text);
}

/** The writer acts on the rows that an error names. */
function checkRowsIn(error: unknown, rows: readonly unknown[]): void {
  if (error instanceof PartlyWritten || error instanceof AmbiguousRejection) checkRefusals(error.refusals, rows);
  if (error instanceof PartlyWritten) checkRowsIn(error.cause, rows);
  const named: unknown = error instanceof PartlyWritten ? error.done : error instanceof LimitedRetry ? error.rows : [];
  const isCollection = error instanceof PartlyWritten ? named instanceof Set : Array.isArray(named);
  if (isCollection && new Set([...rows, ...(named as Iterable<unknown>)]).size === rows.length) return;
  const text = "an error of the plugin's write() names rows that are not in the batch";
  throw withSummary(new SetupError(text), text);
}
