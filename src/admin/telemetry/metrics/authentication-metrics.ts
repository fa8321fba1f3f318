import { counter, gauge, type ReadMetric } from "./metric.ts";

/** Authentication metrics. */
export const authenticationMetrics: readonly ReadMetric[] = [
  gauge(
    "akasa_authentications_waiting",
    "clients",
    "Clients waiting for a check of their password or token, or for an HTTP authenticator (limited by max_waiting_authentications).",
    (r) => r.authentication.waiting,
  ),
  counter(
    "akasa_authentications_busy_total",
    "clients",
    'Clients refused as "Server busy" because too many were waiting for authentication.',
    (r) => r.authentication.busy,
  ),
  counter(
    "akasa_authentication_call_outs_cached_total",
    "clients",
    "Logins and topic requests decided by a cached response from an HTTP or SQL authenticator.",
    (r) => r.authentication.callOutCached,
  ),
  counter(
    "akasa_authentication_call_out_failures_total",
    "calls",
    "Requests of HTTP and SQL authenticators that got no valid response.",
    (r) => r.authentication.callOutFailures,
  ),
  gauge(
    "akasa_authentication_outage",
    "boolean",
    "1 while a JWKS server, a user database or an HTTP authenticator is failing.",
    ({ authentication: { failingKeyServers, failingDatabases, failingServices } }) =>
      Math.sign(failingKeyServers + failingDatabases + failingServices),
  ),
  counter(
    "akasa_connections_revoked_total",
    "connections",
    "Connections closed because the client's credentials or its right to connect were revoked.",
    (r) => r.statistics.connectionsRevoked,
  ),
];
