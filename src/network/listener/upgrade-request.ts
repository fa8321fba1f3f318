import type { IncomingMessage } from "node:http";

/** The conditions for accepting a WebSocket upgrade. */
export interface WebSocketRules {
  /** The expected path. `/` is also accepted. Null: any path. */
  readonly path: string | null;
  /** Origins of web pages that may connect; null: all. */
  readonly allowedOrigins: readonly string[] | null;
}

/** The HTTP error for a rejected upgrade. */
export interface UpgradeRefusal {
  readonly status: number;
  readonly message: string;
}

/** Subprotocols in order of preference. MQTT 3.1 clients use `mqttv3.1`. */
const subProtocols = ["mqtt", "mqttv3.1"];

/** Returns the error for an unacceptable upgrade request, or null. */
export function refusalOf(request: IncomingMessage, { path, allowedOrigins }: WebSocketRules): UpgradeRefusal | null {
  const asked = pathOf(request);
  if (path !== null && asked !== path && asked !== "/")
    return { status: 404, message: `the WebSocket for MQTT is at ${path}` };
  const { origin } = request.headers;
  if (origin !== undefined && allowedOrigins !== null && !allowedOrigins.includes(origin)) {
    return { status: 403, message: "pages of this origin may not connect" };
  }
  // [MQTT-6.0.0-3] The client must offer the subprotocol. [MQTT-6.0.0-4] The server returns it.
  if (chooseProtocol(offered(request)) === null) {
    return { status: 400, message: "expected the sub-protocol mqtt (Sec-WebSocket-Protocol: mqtt)" };
  }
  return null;
}

/** Returns the path of a request, without its query. */
export function pathOf(request: IncomingMessage): string {
  return (request.url ?? "").replace(/[?#].*$/, "");
}

/** Returns the preferred subprotocol among the client's offers, or null if none is supported. */
export function chooseProtocol(offers: ReadonlySet<string>): string | null {
  return subProtocols.find((name) => offers.has(name)) ?? null;
}

function offered(request: IncomingMessage): Set<string> {
  const header = request.headers["sec-websocket-protocol"] ?? "";
  return new Set(header.split(",").map((name) => name.trim()));
}

/** Formats an HTTP error response that closes the connection. */
export function refusalText({ status, message }: UpgradeRefusal): string {
  const reasons: Readonly<Record<number, string>> = {
    400: "Bad Request",
    403: "Forbidden",
    404: "Not Found",
    426: "Upgrade Required",
    503: "Service Unavailable",
  };
  const body = `${message}\n`;
  return [
    `HTTP/1.1 ${status} ${reasons[status] ?? "Error"}`,
    ...(status === 426 ? ["Upgrade: websocket", "Connection: Upgrade, close"] : ["Connection: close"]),
    "Content-Type: text/plain; charset=utf-8",
    `Content-Length: ${Buffer.byteLength(body)}`,
    "",
    body,
  ].join("\r\n");
}
