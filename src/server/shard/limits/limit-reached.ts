import { type RefusalCause, refusalCauses } from "../../../mqtt/admission/mod.ts";
import type { ListenerContext } from "../../../mqtt/connection/mod.ts";
import { Limit } from "../../../mqtt/session/mod.ts";
import type { Channel } from "../../../network/transport/mod.ts";

/** Describes the limit that rejects a connection, by its configuration key. */
export function limitReached(cause: RefusalCause | null, { limiter }: ListenerContext, { peer }: Channel): string {
  if (cause !== null) return refusalCauses[cause];
  const isListener = limiter.limitFor(peer.address) === Limit.listenerConnections;
  return isListener ? "max_connections of the listener is reached" : "max_connections_per_address is reached";
}
