import { X509Certificate } from "node:crypto";
import type { Server as TcpServer } from "node:net";
import { duplexPair } from "node:stream";
import { connect, createServer, Server, type TLSSocket } from "node:tls";

/**
 * Certificates for mutual TLS between nodes. PEM. A node has one such object, which `CertificateRenewal` updates, so
 * read it for each connection.
 */
export interface NodeTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Makes a TLS server use the current certificate and CAs for each new connection. */
export function followRenewals(server: TcpServer, tls: NodeTls | null): void {
  if (tls === null || !(server instanceof Server)) return;
  let presented = tls.cert + tls.ca;
  server.prependListener("connection", () => {
    if (presented !== tls.cert + tls.ca) server.setSecureContext(tls);
    presented = tls.cert + tls.ca;
  });
}

/** When the first certificate of the chain expires, in milliseconds since 1970. */
export function expiryOf({ cert }: NodeTls): number {
  return Math.min(...certificatesIn(cert).map(({ validToDate }) => validToDate.getTime()));
}

/** The certificates of a PEM file, in their order. */
export function certificatesIn(text: string): X509Certificate[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((pem) => new X509Certificate(pem));
}

/** Runs a handshake in memory. Rejects if a peer would not accept the certificate from a server or from a client. */
export async function checkHandshake(tls: NodeTls, host: string): Promise<void> {
  const [near, far] = duplexPair();
  try {
    await new Promise<void>((resolve, reject) => {
      // The server's verdict is read here, because a server that rejects a client does not report the reason.
      const onAccepted = (socket: TLSSocket): void => {
        socket.on("error", reject);
        if (socket.authorized) socket.end();
        else reject(new Error(`not valid for client authentication: ${String(socket.authorizationError)}`));
      };
      createServer({ ...tls, requestCert: true, rejectUnauthorized: false }, onAccepted)
        .on("tlsClientError", reject)
        .emit("connection", far);
      connect({ ...tls, host, socket: near })
        .on("error", reject)
        .on("end", resolve)
        .resume();
    });
  } finally {
    near.destroy();
    far.destroy();
  }
}
