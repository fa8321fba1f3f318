import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";

/**
 * Creates the token that marks a browser with a successful password login. The token grants no access. It gives the
 * browser its own failure counter, so that an attacker behind the same proxy cannot lock the user out. It is stateless
 * and becomes invalid when the password changes.
 * @param fingerprint the password's fingerprint; see `PasswordFileAuthenticator.markOf`
 */
export function browserToken(fingerprint: string): string {
  const id = randomBytes(16).toString("base64url");
  return `${id}.${signature(id, fingerprint)}`;
}

/** Returns the browser's ID, or null if the token was not signed for this password. */
export function browserOf(token: string, fingerprint: string): string | null {
  const [id = "", signed = ""] = token.split(".");
  const [expected, given] = [Buffer.from(signature(id, fingerprint)), Buffer.from(signed)];
  return expected.length === given.length && timingSafeEqual(expected, given) ? id : null;
}

function signature(id: string, fingerprint: string): string {
  return createHmac("sha256", fingerprint).update(id).digest("base64url");
}
