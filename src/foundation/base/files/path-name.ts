/** Starts a path segment that holds a name in Base64url. */
const encodedPrefix = "~base64~";

/**
 * Encodes a name as a path segment of the HTTP API. A URL cannot contain the segments `.` and `..` in any encoding, so
 * they get a `~` prefix, as do names that look like the escaped forms.
 */
export function nameInPath(name: string): string {
  if (name.startsWith(encodedPrefix)) return base64Segment(name);
  return encodeURIComponent(/^~*\.\.?$/.test(name) ? `~${name}` : name);
}

/** Like {@link nameInPath}, but the segment also survives a proxy that percent-decodes and normalizes paths. */
export function nameInProxiedPath(name: string): string {
  return /[/\\%?#;]/.test(name) ? base64Segment(name) : nameInPath(name);
}

/** Reverses {@link nameInPath} and {@link nameInProxiedPath} for a segment that is already percent-decoded. */
export function nameOfPart(part: string): string {
  if (!part.startsWith(encodedPrefix)) return /^~+\.\.?$/.test(part) ? part.slice(1) : part;
  try {
    const binary = atob(part.slice(encodedPrefix.length).replaceAll("-", "+").replaceAll("_", "/"));
    const bytes = Uint8Array.from(binary, (character) => character.charCodeAt(0));
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    // Not the encoded form, so the segment is the name itself.
    return part;
  }
}

/** Uses no Buffer, because the dashboard runs this code in the browser. */
function base64Segment(name: string): string {
  const binary = Array.from(new TextEncoder().encode(name), (byte) => String.fromCharCode(byte)).join("");
  return encodedPrefix + btoa(binary).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
