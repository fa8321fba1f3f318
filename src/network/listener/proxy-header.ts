/** The connection details in a PROXY header. */
export interface ProxyHeader {
  /** The client's address; null for the proxy's own connection (LOCAL) or an unknown source (UNKNOWN, UNSPEC). */
  readonly source: { readonly address: string; readonly port: number } | null;
  /** The server name (SNI) from the client's TLS handshake. */
  readonly authority: string | null;
  /** The TLS connection that the proxy terminated; null if there was none or it is not reported. */
  readonly tls: ProxyTls | null;
}

/** The client's TLS details, as reported by the proxy. */
export interface ProxyTls {
  readonly version: string | null;
  /** The common name of the client's certificate; null unless one was sent and the proxy found it valid. */
  readonly commonName: string | null;
}

/** An invalid PROXY header. It has no stack trace, because any peer can trigger it. */
export class ProxyHeaderError extends Error {
  override readonly name = "ProxyHeaderError";

  constructor(message: string) {
    const limit = Error.stackTraceLimit;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = limit;
  }
}

/** A header without connection details. */
export const emptyHeader: ProxyHeader = { source: null, authority: null, tls: null };
