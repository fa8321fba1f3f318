/** Monitoring: the table of problems, the Prometheus registry, the metric history and the OTLP exporters. */
export { BrokerReader } from "./broker-reader.ts";
export { certificateProblems, type CertificateSnapshot } from "./problems/certificate-problems.ts";
export { severities } from "./problems/definition.ts";
export { problemMessage, type ProblemName, problemNames, problemTable } from "./problems/table.ts";
export type { CurrentProblem } from "./problems/tracker.ts";
export { historyNames, MetricHistory } from "./history.ts";
export { metricValues } from "./metric-values.ts";
export { metricsReference } from "./metrics-reference.ts";
export { Metrics } from "./metrics.ts";
export type { Build, Reading } from "./snapshot.ts";
export { StatusMonitor } from "./status-monitor.ts";
export { Telemetry } from "./telemetry.ts";
export { TraceExport } from "./trace-export.ts";
export { tenantMetricValues } from "./metrics/tenant-metrics.ts";
