import { isRecord } from "../grants.ts";

const compact = /^([\w-]+)\.([\w-]+)\.[\w-]+$/;

/** Reads the unverified issuer of a token. Returns null if the text is not a compact JWS (RFC 7515 section 7.1). */
export function issuerOf(text: string): { readonly value: unknown } | null {
  const parts = compact.exec(text);
  if (parts === null) return null;
  const [, header = "", payload = ""] = parts;
  const read = jsonOf(header);
  const claims = jsonOf(payload);
  if (read === null || claims === null || typeof read["alg"] !== "string") return null;
  return { value: claims["iss"] };
}

function jsonOf(part: string): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(Buffer.from(part, "base64url").toString("utf8"));
    return isRecord(value) ? value : null;
  } catch {
    // Not JSON, so not a token.
    return null;
  }
}
