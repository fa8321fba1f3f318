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
  /**
   * The JSON Pointer of a value, or {@link wholePayload}. Null for a bracket. A list element that has a name, such as a
   * Sparkplug metric, is `[NAME]` instead of its index, because its position changes from message to message.
   */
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

/** An object or list whose tokens are being read. */
interface Container {
  readonly path: string;
  readonly value: unknown;
  /** The index of a list's next element; null for an object. */
  index: number | null;
  /** How often each name has occurred in a list. */
  readonly names: Map<string, number>;
}

/** The members that identify a list element, by priority. `n` is the name in SenML, and `alias` in Sparkplug. */
const nameKeys = ["name", "n", "alias", "key", "id"];

function memberOf(value: unknown, key: string | number): unknown {
  return typeof value === "object" && value !== null && Object.hasOwn(value, key) ? Reflect.get(value, key) : undefined;
}

/** Returns the path and the value of a container's next member. @param key with its quotes; null in a list */
function enter(parent: Container, key: string | null): [path: string, value: unknown] {
  const member = parent.index === null ? (JSON.parse(key ?? "") as string) : parent.index++;
  const value = memberOf(parent.value, member);
  const step = typeof member === "string" ? member : (labelOf(value, parent.names) ?? String(member));
  return [`${parent.path}/${step.replaceAll("~", "~0").replaceAll("/", "~1")}`, value];
}

/** Returns the name of a list element in brackets, numbered if it repeats, or null if the element has no name. */
function labelOf(element: unknown, names: Container["names"]): string | null {
  for (const key of nameKeys) {
    const name = memberOf(element, key);
    // Elsewhere than in SenML, a number in `n` is a count.
    if (typeof name === "string" ? name === "" : typeof name !== "number" || key === "n") continue;
    const count = (names.get(String(name)) ?? 0) + 1;
    names.set(String(name), count);
    return count === 1 ? `[${String(name)}]` : `[${String(name)}]#${count}`;
  }
  return null;
}

/** Formats JSON from its tokens, so that large integers stay exact. Returns null for other text or too much JSON. */
export function jsonLinesOf(text: string): JsonLine[] | null {
  let root: unknown;
  try {
    root = JSON.parse(text.replace(/^\ufeff/, ""));
  } catch {
    // The payload is shown as text.
    return null;
  }
  const lines: JsonLine[] = [];
  const open: Container[] = [];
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
      const [path, value] = parent === undefined ? ["", root] : enter(parent, key);
      const isOpening = token === "{" || token === "[";
      lines.push({ depth: open.length, key, token, path: isOpening ? null : path || wholePayload, hasComma: false });
      if (isOpening) open.push({ path, value, index: token === "[" ? 0 : null, names: new Map() });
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

/** The words for the two states of a switch, in lower case. */
const states = [
  ["false", "true"],
  ["off", "on"],
  ["no", "yes"],
  ["closed", "open"],
  ["offline", "online"],
];

/** Reads a boolean as 0 or 1. It may be quoted, or be a word such as `ON`. */
export function booleanOf(token: string): number | null {
  const word =
    token.length > 16
      ? ""
      : token
          .trim()
          .replace(/^"(.*)"$/, "$1")
          .toLowerCase();
  return states.find((pair) => pair.includes(word))?.indexOf(word) ?? null;
}

/** Reads a number or a boolean. */
export function plotValueOf(token: string): number | null {
  return numberOf(token) ?? booleanOf(token);
}

/** A readable form of a path, such as `update.state` or `metrics[rpm].value`. */
export function fieldName(path: string): string {
  return path.slice(1).replaceAll("/[", "[").replaceAll("/", ".").replaceAll("~1", "/").replaceAll("~0", "~");
}
