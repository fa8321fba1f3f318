import type { Server, Socket } from "node:net";
import type { Logger } from "../../foundation/base/mod.ts";
import type { CertificateStatus } from "./client-listener.ts";
import { receive, type Stage } from "./incoming-connection.ts";
import { type HandshakeOptions, PendingHandshakes } from "./pending-handshakes.ts";
import type { ProxySettings } from "./proxy-peer.ts";
import { proxyStage } from "./proxy-stage.ts";
import { type TlsCredential, tlsCredentialOf } from "./tls-credential.ts";
import { TlsMaterial, type TlsSettings } from "./tls-material.ts";
import { TlsReload, warnAboutTlsFiles } from "./tls-reload.ts";
import { type ClientCertificates, TlsStage } from "./tls-stage.ts";

/** The handshakes that a connection must complete before the server receives it. */
export interface HandshakeSteps {
  /** Null if the PROXY protocol is not used. */
  readonly proxy: ProxySettings | null;
  /** Null: no TLS. */
  readonly tls: (TlsSettings & ClientCertificates) | null;
}

/** Controls the handshakes added to a server. */
export interface ServerHandshakes {
  /** The certificates in use; empty without TLS. */
  certificates(): readonly CertificateStatus[];
  /** Reloads the TLS files. If they are invalid, the old ones stay in use. */
  reload(): Promise<void>;
  /** Aborts pending handshakes. The caller closes the server separately. */
  close(): void;
}

/**
 * Adds PROXY and TLS handshakes to an existing server, such as a node:http server. Its `connection` handlers then
 * receive each socket after the handshakes, with the client's address.
 * @throws AkasaError for TLS files: `file_missing`, `file_unreadable`, `file_malformed`
 */
export function addHandshakes(
  server: Server,
  { proxy, tls }: HandshakeSteps,
  options: HandshakeOptions & { readonly logger: Logger },
): ServerHandshakes {
  const handlers = server.listeners("connection");
  const handshakes = new PendingHandshakes(options);
  const certified = new Map<Socket, TlsCredential>();
  let reload: TlsReload | null = null;
  const closeIfRevoked = (credential: TlsCredential, socket: Socket): void => {
    if (reload?.material.recheck(credential, options.clock.wallTime()).kind === "revoked") socket.destroy();
  };
  const passToServer: Stage = ({ socket, peer, handshake }) => {
    handshake.over();
    const credential = tlsCredentialOf(peer);
    if (credential !== null) {
      certified.set(socket, credential);
      socket.once("close", () => certified.delete(socket));
      closeIfRevoked(credential, socket);
      if (socket.destroyed) return;
    }
    // The server must see the client's address, not the proxy's.
    Object.defineProperty(socket, "remoteAddress", { value: peer.address });
    // Data flows from the next tick on, unless a handler pauses the socket again.
    socket.resume();
    for (const handler of handlers) Reflect.apply(handler, server, [socket]);
  };
  const material = tls === null ? null : TlsMaterial.load(tls);
  const secure = tls === null || material === null ? null : new TlsStage(material, tls, passToServer, options.clock);
  const first = secure?.enter ?? passToServer;
  const stage = proxy === null ? first : proxyStage(proxy, first);
  server.removeAllListeners("connection");
  server.on("connection", (socket) => {
    const connection = receive(socket, handshakes, typeof server.address() === "string");
    if (connection !== null) stage(connection);
  });
  if (tls !== null && material !== null) {
    warnAboutTlsFiles(material, options);
    const onChange = (fresh: TlsMaterial): void => {
      secure?.use(fresh);
      for (const [socket, credential] of certified) closeIfRevoked(credential, socket);
    };
    reload = new TlsReload(material, { ...options, settings: tls, onChange });
  }
  return {
    certificates: () => reload?.material.certificates.map(({ file, expiresAt }) => ({ file, expiresAt })) ?? [],
    reload: async () => reload?.reload(),
    close() {
      handshakes.clear();
      reload?.close();
    },
  };
}
