import { AkasaError, systemCode } from "../../../foundation/base/mod.ts";
import { qualified, tenantOf, type TopicFilter } from "../../../foundation/protocol/mod.ts";

/** Returns the error for stored data that no version of Akasa could have written. */
export function damaged(what: string, cause?: unknown): AkasaError {
  return new AkasaError("store_damaged", what, cause === undefined ? {} : { cause });
}

/** Returns true for an error that reports corrupt or missing stored data. */
export function isDamage(error: unknown): error is AkasaError {
  return error instanceof AkasaError && error.code === "store_damaged";
}

/** Returns null if the disk cannot read the data. */
export function unlessBadSector<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch (error) {
    if (systemCode(error) === "EIO") return null;
    throw error;
  }
}

/** Returns the filter that a repair stores in the place of a session's lost subscriptions. No message matches it. */
export function lostFilterOf(clientId: string): TopicFilter {
  return qualified(tenantOf(clientId), "$SYS/lost-subscriptions" as TopicFilter);
}
