import { hash } from "node:crypto";

/**
 * Names the user of a claim under `session_ownership`; null if the claim may take any session. It is a digest, because
 * a user name can exceed a record's text. Will fences store it, so its form must not change.
 */
export type Claimant = string | null;

/** @param userName null for an anonymous client */
export function claimantOf(userName: string | null): string {
  return `\0${hash("sha256", userName ?? "", "base64")}`;
}

/** True if the claimant may not have a session of this user. @param user null if the session belongs to no user */
export function isForeign(claimant: Claimant, user: string | null): boolean {
  return claimant !== null && user !== null && claimant !== claimantOf(user);
}
