/** Authentication metrics. Fields that are not marked as gauges are counters. */
export class AuthenticationCounters {
  /** Gauge: clients waiting for a password check, a token check or an HTTP authenticator. */
  waiting = 0;
  /** Clients refused with Server busy because the queue was full. */
  busy = 0;
  /** Cache hits of HTTP authenticators. */
  callOutCached = 0;
  /** Requests of HTTP authenticators that got no valid response. */
  callOutFailures = 0;
  /** Gauge: JWKS servers that are failing, counted on each shard. */
  failingKeyServers = 0;
  /** Gauge: user databases that are failing, counted on each shard. */
  failingDatabases = 0;
  /** Gauge: HTTP authenticators that are failing, counted on each shard. */
  failingServices = 0;
}
