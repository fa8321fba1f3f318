/** The contract between flows and sinks: the `Sink` interface, its key schemas, and the errors that control retries. */
export { readCredentialFile } from "./credential-file.ts";
export { type DatabaseConnector, mysqlConnector, postgresqlConnector } from "./database-connector.ts";
export { defaultDocument } from "./default-document.ts";
export { isUnreachable, type Problem, problemOf } from "./problem.ts";
export {
  expressionKey,
  expressionMap,
  type ExpressionText,
  type SinkKey,
  type SinkKeys,
  type SinkValues,
  tlsKey,
} from "./sink-keys.ts";
export type {
  ConnectionSettings,
  DriverSettings,
  FlowRow,
  Sink,
  SinkDriver,
  SinkOf,
  SinkRefusal,
  SinkRow,
  WriteOverlap,
} from "./sink.ts";
export { AmbiguousRejection, LimitedRetry, PartlyWritten, refusalIn, RetryLater, RowError } from "./write-errors.ts";
