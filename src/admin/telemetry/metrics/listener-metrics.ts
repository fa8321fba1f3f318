import { certificateUses } from "../../../server/broker/mod.ts";
import { handshakeFailures } from "../../../network/listener/mod.ts";
import { certificateExpiries } from "../../problems/mod.ts";
import type { ReadMetric } from "./metric.ts";

/** Metrics of the handshakes that precede MQTT, and of certificates. */
export const listenerMetrics: readonly ReadMetric[] = [
  {
    type: "gauge",
    name: "akasa_handshakes_pending",
    unit: "connections",
    help: "Connections in the PROXY header, TLS handshake or WebSocket upgrade phase (limited by max_handshakes).",
    labels: { listener: [] },
    read: ({ gauges }) =>
      gauges.listeners.map(({ name, pendingHandshakes }) => ({ labels: { listener: name }, value: pendingHandshakes })),
  },
  {
    type: "counter",
    name: "akasa_handshakes_failed_total",
    unit: "connections",
    help: "Connections closed before MQTT began, by reason.",
    labels: { listener: [], reason: handshakeFailures },
    read: ({ gauges }) =>
      gauges.listeners.flatMap(({ name, failedHandshakes }) =>
        handshakeFailures.map((reason) => ({ labels: { listener: name, reason }, value: failedHandshakes[reason] })),
      ),
  },
  {
    type: "gauge",
    name: "akasa_certificate_days_left",
    unit: "days",
    help: "Days until the first certificate in the chain of a TLS listener expires.",
    labels: { listener: [], file: [] },
    read: ({ gauges }) =>
      gauges.listeners.flatMap(({ name, certificates }) =>
        certificates.map(({ file, daysLeft }) => ({ labels: { listener: name, file }, value: daysLeft })),
      ),
  },
  {
    type: "gauge",
    name: "akasa_certificate_expires_in_seconds",
    unit: "seconds",
    help: "Time until a certificate chain or CA expires, for every certificate in use. Negative after the expiry.",
    labels: { use: certificateUses, name: [], file: [] },
    read: ({ gauges, certificates }) =>
      certificateExpiries(gauges.listeners, certificates).map(({ use, name, file, daysLeft }) => ({
        labels: { use, name, file },
        value: Math.round(daysLeft * 86_400),
      })),
  },
  {
    type: "gauge",
    name: "akasa_certificate_expiring",
    unit: "certificates",
    help: "1 if a certificate expires within 14 days. A short-lived automatic certificate counts in its last sixth.",
    labels: { use: certificateUses, name: [], file: [] },
    read: ({ gauges, certificates }) =>
      certificateExpiries(gauges.listeners, certificates).map(({ use, name, file, isExpiring }) => ({
        labels: { use, name, file },
        value: Number(isExpiring),
      })),
  },
  {
    type: "gauge",
    name: "akasa_acme_failed_orders",
    unit: "orders",
    help: "Failed orders of the automatic certificate since the last success.",
    labels: {},
    read: ({ certificates }) => certificates?.acme?.failures ?? 0,
  },
];
