import type { Server } from "node:http";
import { type Clock, Denials, type Logger } from "../../foundation/base/mod.ts";
import { type ListenerStats, readListener } from "../../server/broker/mod.ts";
import { type AcmeFiles, addressMatcher, type HttpListenerConfig, tlsConfigOf } from "../../foundation/config/mod.ts";
import { addHandshakes, newHandshakeCounters, type ServerHandshakes } from "../../network/listener/mod.ts";

const loopback = ["127.0.0.0/8", "::1"];

/** The PROXY protocol and TLS handshakes of the HTTP listener. */
export interface HttpHandshakes extends Pick<ServerHandshakes, "reload" | "close"> {
  read(): ListenerStats;
}

/**
 * Adds the PROXY protocol (`proxy_mode`) and TLS (`tls`) to the server. Returns null if neither is configured.
 * @throws AkasaError for TLS files: `file_missing`, `file_unreadable`, `file_malformed`
 */
export async function openHandshakes(
  server: Server,
  listener: HttpListenerConfig,
  { clock, logger, acme }: { readonly clock: Clock; readonly logger: Logger; readonly acme: AcmeFiles | null },
): Promise<HttpHandshakes | null> {
  const { proxy_mode: mode, trusted_proxies: proxies, tls, addr } = listener;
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
      denials: new Denials(logger, () => clock.now()),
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
