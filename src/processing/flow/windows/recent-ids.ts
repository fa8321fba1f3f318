// The recent readings of a key are remembered as one string of digests, which takes a fraction of a list's memory.
import { hash } from "node:crypto";

export const idCharacters = 8;

/** Without `max_resent_readings`, a key remembers this many readings with a device time, however old they are. */
export const idsMin = 32;

/** What a window with `length` remembers to detect a resent batch of readings that have a device time. */
export const batchMemory = { idsMax: 1000, milliseconds: 900_000 } as const;

export function digestOf(text: string): string {
  return hash("sha256", text, "base64url").slice(0, idCharacters);
}

/** True if a string of digests contains this digest. */
export function hasDigest(digests: string, digest: string): boolean {
  let index = digests.indexOf(digest);
  while (index > 0 && index % idCharacters !== 0) index = digests.indexOf(digest, index + 1);
  return index >= 0;
}

/** Version 0.6.0 stored ids without their values. */
export function bareDigestOf(id: string): string {
  return `~${digestOf(id).slice(1)}`;
}

/** The form of digests in the log. No id of version 0.6.0, which is JSON, starts with `#`. */
export function storedIds(digests: string): readonly string[] {
  return digests === "" ? [] : [`#${digests}`];
}

/** The inverse of {@link storedIds}. */
export function digestsIn(stored: readonly string[]): string {
  return stored.map((id) => (id.startsWith("#") ? id.slice(1) : bareDigestOf(id))).join("");
}
