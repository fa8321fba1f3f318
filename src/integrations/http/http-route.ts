// The parts of a webhook request that come from the message: URL parameters and headers.
import { type ExpressionText, type FlowRow, plainValue, RowError } from "../../sink.ts";

/** The keys of `to` that address a request. */
export interface RouteTarget {
  readonly path: string;
  /** Expressions for the `{name}` placeholders of `path`. */
  readonly params: Readonly<Record<string, ExpressionText>>;
  readonly headers: Readonly<Record<string, ExpressionText>>;
}

/** The path and headers of the request for one message. */
export interface Route {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
}

const placeholder = /\{([A-Za-z_]\w*)\}/g;

/** RFC 9110, section 5.6.2. */
const headerName = /^[\w!#$%&'*+.^`|~-]+$/;

/** Headers that frame, route or sign the request. */
const reservedHeaders: ReadonlySet<string> = new Set([
  "akasa-signature",
  "connection",
  "content-length",
  "expect",
  "host",
  "keep-alive",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

/** Longest encoded parameter or header value. Common servers reject a request line or header above 8 KiB. */
const valueBytesMax = 8192;

/**
 * Returns the expressions of a route, by their names in a row.
 * @throws TypeError if a placeholder or a header name is invalid
 */
export function routeExpressions({ path, params, headers }: RouteTarget): Record<string, ExpressionText> {
  const placeholders = Array.from(path.matchAll(placeholder), ([, name]) => name);
  const names = Object.keys(params);
  if (names.some((name) => !placeholders.includes(name))) {
    throw new TypeError("to.params: each key must appear as {key} in to.path");
  }
  // Without `params`, braces are literal text, as in earlier releases.
  const missing = names.length === 0 ? undefined : placeholders.find((name = "") => !names.includes(name));
  if (missing !== undefined) throw new TypeError(`to.path: {${missing}} has no expression in to.params`);
  const seen = new Set<string>();
  for (const name of Object.keys(headers).map((given) => given.toLowerCase())) {
    if (!headerName.test(name)) throw new TypeError("to.headers: expected header names without spaces or separators");
    if (reservedHeaders.has(name)) throw new TypeError(`to.headers.${name}: this header cannot be set by a flow`);
    if (seen.has(name)) throw new TypeError(`to.headers.${name}: set twice`);
    seen.add(name);
  }
  return Object.fromEntries([
    ...Object.entries(params).map(([name, text]) => [`params.${name}`, text] as const),
    ...Object.entries(headers).map(([name, text]) => [`headers.${name}`, text] as const),
  ]);
}

/** True if the requests of two messages can differ in more than their body. */
export function dependsOnMessage({ params, headers }: RouteTarget): boolean {
  return Object.keys(params).length + Object.keys(headers).length > 0;
}

/** @throws RowError if a value cannot be sent unchanged */
export function routeOf(target: RouteTarget, { values }: FlowRow): Route {
  const headers = Object.keys(target.headers).flatMap((name) => {
    const key = `headers.${name}`;
    return values[key] === null ? [] : [[name.toLowerCase(), headerValue(key, values[key])] as const];
  });
  return { path: pathOf(target, values), headers: Object.fromEntries(headers) };
}

function pathOf({ path, params }: RouteTarget, values: FlowRow["values"]): string {
  if (Object.keys(params).length === 0) return path;
  const fill = (template: string): string =>
    template.replaceAll(placeholder, (_, name: string) => {
      const key = `params.${name}`;
      return withinLimit(key, encodeURIComponent(textOf(key, values[key])));
    });
  const pathEnd = path.search(/\?|^&|$/);
  const segments = path.slice(0, pathEnd).split("/");
  const filled = segments.map((template) => {
    const segment = fill(template);
    // Servers and proxies resolve these segments even when they are escaped, which would address another resource.
    if (segment !== template && /^\.{0,2}$/.test(segment)) {
      throw new RowError(`to.path: ${template} must not be empty, "." or ".."`);
    }
    return segment;
  });
  // Without the slash, a value that begins with a dot or a dash would extend the last segment of the connection's URL.
  return (path.startsWith("{") ? "/" : "") + filled.join("/") + fill(path.slice(pathEnd));
}

/** Node.js sends each character of a header as one byte, so the UTF-8 bytes are passed as Latin-1. */
function headerValue(key: string, value: unknown): string {
  const text = textOf(key, value);
  if (/\p{Cc}|^ | $/u.test(text)) {
    throw new RowError(`to.${key}: a header cannot contain control characters, or begin or end with a space`);
  }
  return withinLimit(key, Buffer.from(text).toString("latin1"));
}

function textOf(key: string, value: unknown): string {
  const plain = plainValue(value);
  if (plain === null) throw new RowError(`to.${key}: the value is null`);
  if (typeof plain !== "string") return JSON.stringify(plain);
  if (!plain.isWellFormed()) throw new RowError(`to.${key}: the value is not valid Unicode`);
  return plain;
}

function withinLimit(key: string, encoded: string): string {
  if (encoded.length > valueBytesMax) throw new RowError(`to.${key}: the value is longer than ${valueBytesMax} bytes`);
  return encoded;
}
