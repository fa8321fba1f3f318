import type { X509Certificate } from "node:crypto";
import { connect } from "node:tls";
import { eventually } from "../cluster/cluster-processes.ts";

/** A TLS listener on loopback, and what a client trusts. */
export interface TlsTarget {
  readonly port: number;
  readonly servername: string;
  readonly ca: string;
}

/** Returns the listener's certificate, or null if the handshake or the verification fails. */
export function presentedCertificate(target: TlsTarget): Promise<X509Certificate | null> {
  const socket = connect({ ...target, host: "127.0.0.1" });
  return new Promise<X509Certificate | null>((resolve) => {
    socket.once("secureConnect", () => resolve(socket.getPeerX509Certificate() ?? null));
    socket.on("error", () => resolve(null));
  }).finally(() => socket.destroy());
}

/** Polls until the listener presents a valid certificate other than `previous`. No event reaches a client. */
export function nextCertificate(target: TlsTarget, previous?: X509Certificate): Promise<X509Certificate> {
  return eventually(async () => {
    const found = await presentedCertificate(target);
    if (found !== null && found.serialNumber !== previous?.serialNumber) return found;
    throw new Error(`port ${target.port} presents no new certificate for ${target.servername}`);
  });
}
