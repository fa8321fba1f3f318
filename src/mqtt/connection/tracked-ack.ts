import { PacketType, ReasonCode } from "../../foundation/protocol/mod.ts";
import { DropReason, dropUnhandled, type AckTracker } from "../session/mod.ts";
import { closeOnError } from "./close.ts";
import type { Connection } from "./connection.ts";
import type { PendingAck } from "./pending-acks.ts";

/** Returns a PUBACK that waits for the subscribers of an unstored message, and becomes a refusal if they fail. */
export function trackedAck(
  connection: Connection,
  packetId: number,
  reasonCode: ReasonCode,
  tracker: AckTracker,
): PendingAck {
  // A retained message that replaces another is still written.
  const { ticket, refusal } = connection.context.dependencies.journal;
  return {
    get ticket() {
      // A 3.x publisher must resend the later messages too, or the refused message would arrive after them.
      return tracker.state === "open" || (tracker.state === "failed" && connection.version !== 5) ? Infinity : ticket;
    },
    type: PacketType.puback,
    packetId,
    reasonCode,
    write() {
      if (tracker.state === "confirmed") return connection.writeAck(PacketType.puback, packetId, reasonCode);
      dropUnhandled(connection.context.dependencies, connection.clientId, 1, DropReason.storeRefused);
      return connection.writeAck(PacketType.puback, packetId, refusal);
    },
    next: null,
  };
}

/** Returns a PUBACK that waits until a broadcast has been delivered to all queues, and then for their commit. */
export function broadcastAck(connection: Connection, packetId: number, delivered: Promise<void>): PendingAck {
  const { context } = connection;
  let ticket = Infinity;
  void delivered.then(
    () => {
      ticket = context.dependencies.journal.pending;
      context.releaseAcksOf(connection);
    },
    (error: unknown) => closeOnError(connection, error),
  );
  return {
    get ticket() {
      return ticket;
    },
    type: PacketType.puback,
    packetId,
    reasonCode: ReasonCode.success,
    write: null,
    next: null,
  };
}
