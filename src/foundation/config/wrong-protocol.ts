// Explains a connection with the wrong protocol, and finds the listener that the client probably wanted.

import type { ExplainProtocol, WireProtocol } from "../base/mod.ts";
import type { ListenersConfig } from "./config.ts";
import { type ClientListenerKind, clientListeners, portOf } from "./listeners.ts";

type Scheme = ClientListenerKind | "http" | "https";

interface Endpoint {
  readonly scheme: Scheme;
  readonly port: number;
  readonly needsProxy: boolean;
}

/** The current listeners of a broker. */
export interface KnownListeners {
  readonly configured: ListenersConfig;
  /** The open MQTT listeners. */
  readonly open: readonly { readonly name: string; readonly port: number }[];
}

const names: Readonly<Record<WireProtocol, string>> = {
  mqtt: "MQTT",
  tls: "TLS",
  websocket: "WebSocket",
  http: "HTTP",
  proxy: "a PROXY header",
};

/** The schemes that serve a protocol: without TLS, and with TLS. */
const schemes = { mqtt: ["mqtt", "mqtts"], websocket: ["ws", "wss"], http: ["http", "https"] } as const;

/** Returns the explanations of a listener with the scheme `own`. They quote no byte that the client sent. */
export function protocolExplainer(own: Scheme, listeners: () => KnownListeners | null): ExplainProtocol {
  return (sent, expected) => {
    if (sent === null || sent === expected) return null;
    const isInTls = ["mqtts", "wss", "https"].includes(own) && expected !== "tls" && expected !== "proxy";
    const known = listeners();
    const endpoints = (known === null ? [] : endpointsOf(known)).filter(
      ({ port, needsProxy }) => port > 0 && needsProxy === (sent === "proxy"),
    );
    const wanted = sent === "proxy" ? [own] : wantedSchemes(own, sent);
    const [right] = (isInTls ? wanted.toReversed() : wanted).flatMap((scheme) =>
      endpoints.filter((endpoint) => endpoint.scheme === scheme),
    );
    const port = right === undefined ? [] : [`use port ${right.port} (${right.scheme}://)`];
    const remedies = [...port, remedyOf(own, sent, expected)];
    if (right?.scheme === own && expected === "tls") remedies.pop();
    const received = expected === "tls" && sent !== "proxy" ? `plain ${names[sent]}` : names[sent];
    return `wrong protocol: received ${received}, expected ${names[expected]}; ${remedies.join(", or ")}`;
  };
}

function wantedSchemes(own: Scheme, sent: Exclude<WireProtocol, "proxy">): readonly Scheme[] {
  if (sent !== "tls") return schemes[sent];
  // TLS hides what the client speaks inside it, so assume the protocol of this listener.
  if (own.startsWith("http")) return [];
  return own.startsWith("ws") ? ["wss", "mqtts"] : ["mqtts", "wss"];
}

/** The change with which the client could stay on this port. */
function remedyOf(own: Scheme, sent: WireProtocol, expected: WireProtocol): string {
  if (sent === "proxy") return "set proxy_mode on this listener, or turn off the PROXY protocol in the load balancer";
  if (expected === "proxy") return "connect through a load balancer that sends the header, or remove proxy_mode";
  return `connect to this port with ${own}://`;
}

function endpointsOf({ configured, open }: KnownListeners): Endpoint[] {
  const endpoints = clientListeners(configured).map(({ kind, name, settings }): Endpoint => ({
    scheme: kind,
    port: open.find((listener) => listener.name === name)?.port ?? 0,
    needsProxy: settings.proxy_mode !== null || ("proxy" in settings && settings.proxy),
  }));
  const { http } = configured;
  if (http === null) return endpoints;
  const scheme = http.tls === null ? "http" : "https";
  return [...endpoints, { scheme, port: portOf(http.addr) ?? 0, needsProxy: http.proxy_mode !== null }];
}
