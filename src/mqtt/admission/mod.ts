/** Admission control: connection limits, rate limits, bans and overload protection. */
export { Admission, type AdmissionOptions, type AdmissionReporter, type BanOf } from "./admission.ts";
export {
  banFileBytesMax,
  BanList,
  type BanKind,
  banKinds,
  banName,
  type OperatorBan,
  parseBans,
  withBan,
  withoutBan,
} from "./ban-list.ts";
export type { Ban } from "./bans.ts";
export type { ClientMeter } from "./client-rates.ts";
export { ConnectionLimiter, type ConnectionLimits } from "./connection-limiter.ts";
export {
  keyOf,
  noRates,
  packRates,
  Rate,
  RateBuckets,
  rateNames,
  type Rates,
  type RateScope,
  rateScopes,
  unpackRates,
} from "./rates.ts";
export { ShardMemory } from "./shard-memory.ts";
export { type RefusalCause, refusalCauses, RefusalWatch } from "./refusal-watch.ts";
export type { Replaced } from "./takeover-notices.ts";
export { TokenBucket } from "./token-bucket.ts";
export { changedSuspensions, suspendedIn, type SuspensionChange, withSuspended } from "./suspension-lines.ts";
