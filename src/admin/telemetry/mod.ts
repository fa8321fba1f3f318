/** Monitoring: the Prometheus registry, the metric history and the OTLP exporters. */
export { historyNames, MetricHistory } from "./history.ts";
export { metricValues } from "./metric-values.ts";
export { metricsReference } from "./metrics-reference.ts";
export { Metrics } from "./metrics.ts";
export { StatusMonitor } from "./status-monitor.ts";
export { Telemetry } from "./telemetry.ts";
export { TraceExport } from "./trace-export.ts";
export { tenantMetricValues } from "./metrics/tenant-metrics.ts";
