/** A message for which the shadow module and the active module had different results. Plain data. */
export interface ShadowDifference {
  /** The input message. Long payloads and results are truncated. */
  readonly topic: string;
  readonly payload: string;
  /** The result of the active module. */
  readonly live: string;
  readonly shadow: string;
}

/** How a shadow module compares with the active module. Plain data. The counters reset with each shadow version. */
export interface ShadowStats {
  /** Messages with identical results. */
  readonly equal: number;
  readonly different: number;
  readonly failed: number;
  /** Messages skipped because the shadow module was busy, or disabled after failures. */
  readonly skipped: number;
  /** Average time per message; null before the first message. */
  readonly microseconds: number | null;
  /** The most recent differences. */
  readonly differences: readonly ShadowDifference[];
}
