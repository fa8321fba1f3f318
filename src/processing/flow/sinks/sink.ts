import type { KeySchemas } from "../../../foundation/config/mod.ts";
import type { ExpressionText } from "../definition/flow-definition.ts";
import type { ConnectionSettings, Driver, DriverSettings, WriteOverlap } from "../driver.ts";

/** A sink type. Only `open` and `test` need its client library. */
export interface Sink<Connection, Target> {
  /** Keys of a connection. */
  readonly connectionKeys: KeySchemas;
  /** Validates the combination of a connection's keys. Returns the problem, beginning with its key, or null. */
  readonly connectionProblem?: (connection: Connection) => string | null;
  /** Keys of `to`, besides `connection`. */
  readonly targetKeys: KeySchemas;
  /** Validates the combination of the keys of `to`, like {@link connectionProblem}. */
  readonly targetProblem?: (target: Target) => string | null;
  /** Returns null, or is absent, if batches are written one at a time. */
  readonly overlap?: (target: Target) => WriteOverlap | null;
  /** Returns true if other topics may pass a row that keeps failing with `LimitedRetry`. Absent: they never may. */
  readonly holdsTopics?: (target: Target) => boolean;
  /** The sink's expressions, by the names under which the driver finds their values in a row. */
  readonly expressions: (target: Target) => Readonly<Record<string, ExpressionText>>;
  /**
   * Connects to the sink. Rejects on failure.
   * @throws SetupError if an operator must fix the cause
   */
  readonly open: (settings: DriverSettings<Connection, Target>) => Promise<Driver>;
  /** Connects, authenticates and disconnects. Rejects as {@link open} does. */
  readonly test: (settings: ConnectionSettings<Connection>) => Promise<void>;
}
