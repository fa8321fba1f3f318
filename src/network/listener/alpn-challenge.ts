// Lets a TLS listener respond to the ACME challenge tls-alpn-01 (RFC 8737), because the CA connects to its port.

import { readFileSync } from "node:fs";
import type { TLSSocket, TlsOptions } from "node:tls";

/** The ALPN protocol of the challenge. A connection with it carries no data. */
export const acmeProtocol = "acme-tls/1";

/**
 * Returns the `ALPNCallback` of such a listener.
 * @param file has the pending challenges as JSON: pairs of a name and a key with its certificate
 * @param onChallenge called when the current handshake has got the certificate of a challenge
 */
export function alpnCallbackFor(file: string, onChallenge: () => void): NonNullable<TlsOptions["ALPNCallback"]> {
  return function (this: TLSSocket, { servername, protocols }) {
    // Other listeners ignore ALPN, but this one must select a protocol. Akasa has no HTTP/2.
    if (!protocols.includes(acmeProtocol)) return protocols.find((protocol) => protocol !== "h2");
    try {
      const pem = new Map(JSON.parse(readFileSync(file, "utf8")) as [string, string][]).get(servername.toLowerCase());
      if (pem === undefined) return undefined;
      this.setKeyCert({ key: pem, cert: pem });
      onChallenge();
      return acmeProtocol;
    } catch {
      // There is no challenge, so the handshake fails.
      return undefined;
    }
  };
}
