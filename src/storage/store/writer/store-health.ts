import { errorDetail, type Logger } from "../../../foundation/base/mod.ts";
import { roomBytesMax, type StoreState } from "../admission.ts";
import type { DatabaseProblem } from "../engine/database.ts";
import { isOutOfSpace } from "../engine/disk-space.ts";

/**
 * Whether a store takes new data. In all but the first two states, requests that add data are rejected.
 * * `open`: the store has enough space.
 * * `almost_full`: the store is near `max_store_bytes`, or its disk has little space left.
 * * `over_limit`: the store is larger than `max_store_bytes`.
 * * `disk_full`: the disk has only the space left that deleting data needs.
 * * `degraded`: commits succeed, but checkpoints fail.
 * * `failing`: a commit has failed and is being retried, so no later commit can complete.
 */
export type StoreHealth =
  | { readonly state: "open" | "almost_full" | "disk_full" }
  | { readonly state: "over_limit"; readonly bytes: number; readonly limit: number }
  | { readonly state: "degraded" | "failing"; readonly error: unknown };

/** What determines a store's health. */
export interface HealthInputs {
  /** The error of the commit that is being retried. */
  readonly commitFailure: { readonly error: unknown } | null;
  readonly problem: DatabaseProblem | null;
  readonly isDiskAlmostFull: boolean;
  readonly bytes: number;
  readonly limit: number;
}

/** The part of `max_store_bytes` from which a store is almost full. */
const almostFullPart = 0.8;

/** Rounds the room down to four significant bits, so that shards rarely have to be told of a change. */
export function roundedRoom(bytes: number = Infinity): number {
  if (bytes >= roomBytesMax) return roomBytesMax;
  const shift = Math.max(0, 28 - Math.clz32(bytes));
  return (bytes >> shift) << shift;
}

/** Returns true if requests that add data are rejected. */
export function refusesData({ state }: StoreHealth): boolean {
  return state !== "open" && state !== "almost_full";
}

/** Returns the state that the shards act on. */
export function stateOf(health: StoreHealth): StoreState {
  switch (health.state) {
    case "over_limit":
    case "disk_full":
      return "full";
    case "degraded":
      return isOutOfSpace(health.error) ? "full" : "degraded";
    case "failing":
      return isOutOfSpace(health.error) ? "failing_full" : "failing";
    default:
      return health.state;
  }
}

/** Returns the most severe state that applies. */
export function healthOf({ commitFailure, problem, isDiskAlmostFull, bytes, limit }: HealthInputs): StoreHealth {
  if (commitFailure !== null) return { state: "failing", error: commitFailure.error };
  if (problem?.kind === "disk_full") return { state: "disk_full" };
  if (problem !== null) return { state: "degraded", error: problem.error };
  if (bytes > limit) return { state: "over_limit", bytes, limit };
  return { state: isDiskAlmostFull || bytes > limit * almostFullPart ? "almost_full" : "open" };
}

/** Logs a change of the state. */
export function logHealth(logger: Logger, before: StoreHealth, after: StoreHealth): void {
  switch (after.state) {
    case "failing":
      return logger.error("store write failed; rejecting durable writes", { error: errorDetail(after.error) });
    case "degraded":
      return logger.error("store checkpoint failed; rejecting durable writes", { error: errorDetail(after.error) });
    case "disk_full":
      return logger.error("store disk is full; rejecting durable writes");
    case "over_limit":
      return logger.error("store size limit reached; rejecting durable writes", {
        bytes: after.bytes,
        limit: after.limit,
      });
    case "open":
    case "almost_full":
      if (!refusesData(before)) return undefined;
      if (before.state === "over_limit") return logger.info("store below size limit; accepting durable writes");
      return logger.info("store recovered; accepting durable writes");
  }
}
