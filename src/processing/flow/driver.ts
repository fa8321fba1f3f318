// The sink interface as flows use it: with short names, and with the members of a row that only the core reads.
import type { Publication } from "../../storage/store/mod.ts";
import type { FlowRow } from "../sink/mod.ts";

export { SetupError } from "../../foundation/outbound/mod.ts";
export {
  AmbiguousRejection,
  type ConnectionSettings,
  type DriverSettings,
  LimitedRetry,
  PartlyWritten,
  refusalIn,
  RetryLater,
  RowError,
  type SinkDriver as Driver,
  type SinkRefusal as Refusal,
  type WriteOverlap,
} from "../sink/mod.ts";

/** A row as the writer and the sinks that publish MQTT messages see it. */
export interface Row extends FlowRow {
  /** The message after all steps. Its `receivedAt` is in milliseconds since 1970. */
  readonly message: Publication;
  /** Remaining seconds of the Message Expiry Interval, or -1 for none. Cheaper than reading `message`. */
  secondsLeft(wallTime: number): number;
}
