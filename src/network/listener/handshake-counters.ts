/** Reasons for a handshake failure before MQTT. */
export const handshakeFailures = [
  "too_many",
  "timeout",
  "untrusted_proxy",
  "proxy_header",
  "tls",
  "certificate",
  "upgrade",
] as const;

/** One of {@link handshakeFailures}. */
export type HandshakeFailure = (typeof handshakeFailures)[number];

/** A listener's handshake statistics. */
export interface HandshakeCounters {
  /** Connections in the PROXY, TLS or WebSocket handshake. */
  pending: number;
  /** Handshakes that the broker aborted, by reason. Clients that disconnect on their own are not counted. */
  readonly failed: Record<HandshakeFailure, number>;
}

/** Counters at zero. */
export function newHandshakeCounters(): HandshakeCounters {
  const failed = Object.fromEntries(handshakeFailures.map((reason) => [reason, 0]));
  return { pending: 0, failed: failed as Record<HandshakeFailure, number> };
}
