/** The protocols that can begin a connection. */
export type WireProtocol = "mqtt" | "tls" | "websocket" | "http" | "proxy";

/** Describes a protocol that a listener did not expect, and the remedy. Returns null if `sent` is unknown or right. */
export type ExplainProtocol = (sent: WireProtocol | null, expected: WireProtocol) => string | null;

/** Enough for the headers of a browser. */
const inspectedBytesMax = 2048;

/** Recognizes a protocol by its first bytes. The result is only for error messages: it never admits a connection. */
export function wireProtocolOf(bytes: Buffer, start = 0, end: number = bytes.length): WireProtocol | null {
  const text = bytes.toString("latin1", start, Math.min(end, start + inspectedBytesMax));
  // A handshake record of any version.
  if (text.startsWith("\x16\x03")) return "tls";
  if (text.startsWith("PROXY ") || text.startsWith("\r\n\r\n\0\r\nQUIT\n")) return "proxy";
  // Some clients write the fixed header of CONNECT separately.
  if (text.startsWith("\x10")) return text.length < 9 || text.slice(4, 9).includes("MQ") ? "mqtt" : null;
  if (!/^(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|CONNECT|PRI) /.test(text)) return null;
  return /^upgrade:[ \t]*websocket/im.test(text) ? "websocket" : "http";
}
