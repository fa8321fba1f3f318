import type { Denial } from "../../../foundation/base/mod.ts";
import { clientFields, type ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";

/** Reports a rejected connection. `reason` may be more detailed than what the client receives. */
export function reportRefused(connection: Connection, reasonCode: ReasonCode | null, reason: string): void {
  report(connection, "client refused", { action: "connect", reasonCode, reason });
}

/** Logs why the broker closed a client's connection. Hooks are notified separately, through `disconnected`. */
export function logClosedByBroker(connection: Connection, reasonCode: ReasonCode, reason: string): void {
  connection.context.denials.log("connection closed by broker", () =>
    denialOf(connection, { action: "connect", reasonCode, reason }),
  );
}

/** Logs why a 3.x client gets no acknowledgement, because the protocol cannot report that to the client. */
export function logUnacknowledged(connection: Connection, topic: string, reasonCode: ReasonCode, reason: string): void {
  connection.context.denials.log("publish not acknowledged; the client has to resend it", () =>
    denialOf(connection, { action: "publish", reasonCode, reason, topic }),
  );
}

/** Reports a denied PUBLISH or subscription. */
export function reportDenied(
  connection: Connection,
  action: "publish" | "subscribe",
  topic: string,
  reasonCode: ReasonCode,
  reason: string,
): void {
  report(connection, `${action} denied`, { action, reasonCode, reason, topic }, true);
}

type DenialDetails = Omit<Denial, "clientId" | "address" | "listener">;

function report(connection: Connection, message: string, details: DenialDetails, isRequest = false): void {
  connection.context.denials.report(message, () => denialOf(connection, details), isRequest, connection.claimed);
}

function denialOf({ clientId, channel, listener }: Connection, details: DenialDetails): Denial {
  return {
    // Until the client is authenticated, only its listener can specify its tenant.
    ...(listener.tenant === undefined ? {} : { tenant: listener.tenant }),
    ...(clientId === "" ? { clientId: null } : clientFields(clientId)),
    address: channel.remoteAddress,
    listener: listener.name,
    ...details,
  };
}
