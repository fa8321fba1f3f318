// Interprets payloads: text or binary, image type, JSON lines, numeric fields and hex lines.

/** A payload in an API response. */
export interface ApiPayload {
  readonly payload?: string | null;
  readonly encoding?: string | null;
  readonly payloadBytes?: number;
}

/** A line of formatted JSON. */
export interface JsonLine {
  readonly depth: number;
  /** The member name, with its quotes. */
  readonly key: string | null;
  /** A value exactly as it was written, or a bracket. */
  readonly token: string;
  /** The JSON Pointer of a value, or {@link wholePayload}. Null for a bracket. */
  readonly path: string | null;
  hasComma: boolean;
}

/** The path of a payload that is a single value. */
export const wholePayload = ".";

// oxlint-disable-next-line no-control-regex -- text does not contain these control characters
const controls = /[\u0000-\u0008\u000e-\u001a\u001c-\u001f]/;

/** Returns the payload as text, or null if it is binary. */
export function textOf({ payload, encoding }: ApiPayload): string | null {
  return encoding === "text" && typeof payload === "string" && !controls.test(payload) ? payload : null;
}

export function bytesOf({ payload, encoding }: ApiPayload): Uint8Array<ArrayBuffer> {
  if (encoding !== "base64") return new TextEncoder().encode(payload ?? "");
  const binary = atob(payload ?? "");
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < binary.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/** Splits bytes into lines of an offset, and of hexadecimal and ASCII columns. */
export function hexLinesOf(bytes: Uint8Array, width: number): (readonly [offset: string, columns: string])[] {
  return Array.from({ length: Math.ceil(bytes.length / width) }, (_, line) => {
    const part = bytes.subarray(line * width, (line + 1) * width);
    const ascii = String.fromCharCode(...part).replace(/[^ -~]/g, ".");
    return [(line * width).toString(16).padStart(4, "0"), `${hexOf(part).padEnd(width * 3)} ${ascii}`];
  });
}

const signatures = [
  ["png", /^89 50 4e 47/],
  ["jpeg", /^ff d8 ff/],
  ["gif", /^47 49 46 38 3[79] 61/],
  ["webp", /^52 49 46 46 (.. ){4}57 45 42 50/],
  ["bmp", /^42 4d (.. ){4}00 00 00 00/],
] as const;

/** Detects an image by its content. The publisher's Content Type is not trusted. */
export function imageTypeOf(message: ApiPayload): string | null {
  const start = { ...message, payload: message.payload?.slice(0, 400) ?? "" };
  if (/^\s*(<\?xml[^>]*>\s*)?(<!--.*?-->\s*|<!DOCTYPE svg[^>]*>\s*)?<svg[\s>]/s.test(textOf(start) ?? "")) return "svg";
  const hex = hexOf(bytesOf(start).subarray(0, 12));
  return signatures.find(([, pattern]) => pattern.test(hex))?.[0] ?? null;
}

/** Returns a URL for an `img` element, in which an SVG image can neither run scripts nor load anything. */
export function imageUrlOf(message: ApiPayload): string | null {
  const type = imageTypeOf(message);
  const payload = message.payload ?? "";
  if (type === null) return /^data:image\/(png|jpeg|gif|webp);base64,[\w+/=]+$/.test(payload) ? payload : null;
  const start = `data:image/${type === "svg" ? "svg+xml" : type}`;
  return message.encoding === "base64" ? `${start};base64,${payload}` : `${start},${encodeURIComponent(payload)}`;
}

const linesMax = 20_000;
const depthMax = 64;

/** Formats JSON from its tokens, so that large integers stay exact. Returns null for other text or too much JSON. */
export function jsonLinesOf(text: string): JsonLine[] | null {
  try {
    JSON.parse(text.replace(/^\ufeff/, ""));
  } catch {
    // The payload is shown as text.
    return null;
  }
  const lines: JsonLine[] = [];
  const open: { readonly path: string; index: number | null }[] = [];
  let key: string | null = null;
  for (const [token] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],]|[^\s"{}[\],:]+/g)) {
    if (lines.length > linesMax || open.length > depthMax) return null;
    const parent = open.at(-1);
    if (token === ",") (lines.at(-1) as JsonLine).hasComma = true;
    else if (token === "}" || token === "]") {
      open.pop();
      lines.push({ depth: open.length, key: null, token, path: null, hasComma: false });
    } else if (parent?.index === null && key === null) key = token;
    else {
      const name = key === null ? "" : (JSON.parse(key) as string).replaceAll("~", "~0").replaceAll("/", "~1");
      const path = parent === undefined ? "" : `${parent.path}/${parent.index === null ? name : parent.index++}`;
      const isOpening = token === "{" || token === "[";
      lines.push({ depth: open.length, key, token, path: isOpening ? null : path || wholePayload, hasComma: false });
      if (isOpening) open.push({ path, index: token === "[" ? 0 : null });
      key = null;
    }
  }
  return lines;
}

/** Reads a number, which may be quoted or followed by a unit, such as `"21.5"` or `21.5 °C`. */
export function numberOf(token: string): number | null {
  if (token.length > 64) return null;
  const digits = /^\s*"?([-+]?(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?)(?:\s?[%°]\S?| [^\d\s"]{1,5})?"?\s*$/i.exec(token)?.[1];
  return digits !== undefined && Number.isFinite(Number(digits)) ? Number(digits) : null;
}

/** A readable form of a JSON Pointer, such as `update.state`. */
export function fieldName(path: string): string {
  return path.slice(1).replaceAll("/", ".").replaceAll("~1", "/").replaceAll("~0", "~");
}
