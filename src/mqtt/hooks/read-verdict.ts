// Interprets what a hook has returned, which can be any value in plain JavaScript.

import { withSummary } from "../../foundation/base/mod.ts";
import { ReasonCode } from "../../foundation/protocol/mod.ts";
import type { HookPointName } from "./hook-point.ts";
import {
  accept,
  type Accepted,
  type Allowed,
  type Delayed,
  type Dropped,
  refuse,
  type Refused,
} from "./hook-verdict.ts";

type Verdict = Refused | Dropped | Delayed | Accepted | Allowed;

const denied = refuse(ReasonCode.notAuthorized);

/**
 * Returns null if the next hook decides.
 * @throws TypeError if the result is invalid
 */
export function readVerdict(point: HookPointName, result: unknown): Verdict | null {
  if (result === undefined || result === null) return null;
  if (point === "beforePublish" || point === "deliver") {
    const verdict = validateVerdict(result);
    // Every verdict of these points withholds the message. An approval must not, nor may it skip a later rule.
    return verdict.kind === "allowed" || verdict.kind === "accepted" ? null : verdict;
  }
  if (point !== "authenticate" && !isAuthorizing(point)) return validateVerdict(result);
  if (result === false) return denied;
  if (result === true) return point === "authenticate" ? accept() : null;
  const verdict = validateVerdict(result);
  if (point === "authenticate" && verdict.kind === "allowed") {
    throw withSummary(new TypeError("an authenticate hook returned allow: use true or accept()"));
  }
  // A verdict that is meant to withhold a message must not count as a permission.
  return verdict.kind === "dropped" || verdict.kind === "delayed" ? denied : verdict;
}

/** True for the points that are links of the chain of access rights. */
export function isAuthorizing(point: HookPointName): boolean {
  return point === "authorizePublish" || point === "authorizeSubscribe";
}

/** Keeps the due time within the range that the store can hold. */
const delaySecondsMax = 0xffff_ffff;

const kinds: ReadonlySet<unknown> = new Set(["refused", "dropped", "delayed", "accepted", "allowed"]);

/** @throws TypeError if the value is not a valid verdict */
function validateVerdict(result: unknown): Verdict {
  const verdict = result as { kind?: unknown; reasonCode?: unknown; seconds?: unknown };
  if (typeof result !== "object" || !kinds.has(verdict.kind)) {
    throw withSummary(
      new TypeError("a hook returned an invalid verdict: use refuse(), drop, delay(), accept() or allow"),
    );
  }
  if (verdict.kind === "refused" && !(Number(verdict.reasonCode) >= 0x80 && Number(verdict.reasonCode) <= 0xff)) {
    throw withSummary(new TypeError("a hook refused with an invalid reason code: expected 0x80 to 0xff"));
  }
  if (verdict.kind === "delayed" && !(Number(verdict.seconds) >= 0 && Number(verdict.seconds) <= delaySecondsMax)) {
    throw withSummary(
      new TypeError(`a hook delayed a message by ${String(verdict.seconds)} seconds: expected 0 to ${delaySecondsMax}`),
      `a hook delayed a message by an invalid time: expected 0 to ${delaySecondsMax} seconds`,
    );
  }
  return result as Verdict;
}
