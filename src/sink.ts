/**
 * The module `akasa/sink`: what a sink for flows may use. The sinks in src/integrations import nothing else of Akasa.
 * It does not load the broker. Every export is a promise to the authors of plugins, so add as little as possible.
 */
export { backoffMilliseconds, HttpLimitError, sendHttpRequest } from "./foundation/async/mod.ts";
export { type Clock, ExactNumber, Redactor, SeededRandom, systemClock, withSummary } from "./foundation/base/mod.ts";
export { optionalLibrary, readTls, SetupError, type TlsSettings } from "./foundation/outbound/mod.ts";
export { ExactTime, parseTime, payloadOf, plainValue } from "./processing/rules/mod.ts";
export {
  AmbiguousRejection,
  type ConnectionSettings,
  type DatabaseConnector,
  defaultDocument,
  type DriverSettings,
  expressionKey,
  expressionMap,
  type ExpressionText,
  type FlowRow,
  LimitedRetry,
  mysqlConnector,
  PartlyWritten,
  postgresqlConnector,
  problemOf,
  readCredentialFile,
  refusalIn,
  RetryLater,
  RowError,
  type Sink,
  type SinkDriver,
  type SinkKey,
  type SinkKeys,
  type SinkOf,
  type SinkRefusal,
  type SinkRow,
  tlsKey,
  type WriteOverlap,
} from "./processing/sink/mod.ts";
