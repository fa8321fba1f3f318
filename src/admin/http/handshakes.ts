import type { Server } from "node:http";
import type { Socket } from "node:net";
import {
  type Clock,
  Denials,
  type Logger,
  type ExplainProtocol,
  type WireProtocol,
  wireProtocolOf,
} from "../../foundation/base/mod.ts";
import { type ListenerStats, readListener } from "../../server/broker/mod.ts";
import {
  type AcmeFiles,
  addressMatcher,
  type HttpListenerConfig,
  type KnownListeners,
  protocolExplainer,
  tlsConfigOf,
} from "../../foundation/config/mod.ts";
import { addHandshakes, newHandshakeCounters, type ServerHandshakes } from "../../network/listener/mod.ts";

const loopback = ["127.0.0.0/8", "::1"];

/** The PROXY protocol and TLS handshakes of the HTTP listener. */
export interface HttpHandshakes extends Pick<ServerHandshakes, "reload" | "close"> {
  read(): ListenerStats;
}

interface HandshakeDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly acme: AcmeFiles | null;
  readonly listeners: () => KnownListeners | null;
}

/**
 * Logs connections with a wrong protocol.
 * Adds the PROXY protocol (`proxy_mode`) and TLS (`tls`) to the server. Returns null if neither is configured.
 * @throws AkasaError for TLS files: `file_missing`, `file_unreadable`, `file_malformed`
 */
export async function openHandshakes(
  server: Server,
  listener: HttpListenerConfig,
  { clock, logger, acme, listeners }: HandshakeDependencies,
): Promise<HttpHandshakes | null> {
  const { proxy_mode: mode, trusted_proxies: proxies, tls, addr } = listener;
  const denials = new Denials(logger, () => clock.now());
  const explainProtocol = protocolExplainer(tls === null ? "http" : "https", listeners);
  logWrongProtocols(server, denials, explainProtocol);
  if (mode === null && tls === null) return null;
  const counters = newHandshakeCounters();
  const name = "http";
  const handshakes = await addHandshakes(
    server,
    {
      proxy: mode === null ? null : { mode, trusted: addressMatcher(proxies ?? loopback), identityPart: null },
      tls: tls === null ? null : { ...tlsConfigOf({ ...tls, addr }, acme), ticketSecret: null, identityPart: null },
    },
    {
      name,
      clock,
      logger,
      denials,
      explainProtocol,
      counters,
      timeoutMilliseconds: listener.handshake_timeout_seconds * 1000,
      pendingMax: listener.max_handshakes,
    },
  );
  const certificates = (): ReturnType<ServerHandshakes["certificates"]> => handshakes.certificates();
  return {
    reload: () => handshakes.reload(),
    close: () => handshakes.close(),
    read: () => readListener({ name, counters, certificates }, clock.wallTime()),
  };
}

/** Fastify responds to these connections with an error that only an HTTP client could read. */
function logWrongProtocols(server: Server, denials: Denials, explain: ExplainProtocol): void {
  const log = (sent: WireProtocol | null, { remoteAddress: address = "" }: Socket): void => {
    const reason = explain(sent, "http");
    if (reason === null) return;
    const denial = { action: "connect", clientId: null, address, listener: "http", reasonCode: null, reason } as const;
    denials.report("HTTP connection refused", () => denial);
  };
  server.prependListener("clientError", ({ rawPacket }: Error & { rawPacket?: Buffer }, socket) => {
    if (rawPacket !== undefined) log(wireProtocolOf(rawPacket), socket as Socket);
  });
  server.on("request", ({ headers, socket }) => {
    if (headers["sec-websocket-protocol"]?.includes("mqtt") === true) log("websocket", socket);
  });
}
