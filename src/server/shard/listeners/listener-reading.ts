import type { HandshakeFailure } from "../../../network/listener/mod.ts";
import type { OpenListener } from "./open-listeners.ts";

/** Statistics of one listener. */
export interface ListenerStats {
  readonly name: string;
  /** Connections that have not completed the PROXY header, TLS handshake and WebSocket upgrade. */
  readonly pendingHandshakes: number;
  readonly failedHandshakes: Readonly<Record<HandshakeFailure, number>>;
  /** Empty without TLS. */
  readonly certificates: readonly { readonly file: string; readonly daysLeft: number }[];
}

const dayMilliseconds = 86_400_000;

/** @param wallTime milliseconds since 1970 */
export function readListener(
  listener: Pick<OpenListener, "name" | "counters" | "certificates">,
  wallTime: number,
): ListenerStats {
  const { name, counters } = listener;
  return {
    name,
    pendingHandshakes: counters.pending,
    failedHandshakes: counters.failed,
    certificates: (listener.certificates?.() ?? []).map(({ file, expiresAt }) => ({
      file,
      daysLeft: (expiresAt - wallTime) / dayMilliseconds,
    })),
  };
}
