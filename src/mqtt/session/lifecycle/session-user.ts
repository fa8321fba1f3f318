// The user to whom a session belongs under `session_ownership`. It follows from the session's latest connection, which
// the store and handoffs already carry, so the setting also protects sessions that are older than the setting.
import { decodeLastConnection, encodeLastConnection, lostFilterOf, lostUser } from "../../../storage/store/mod.ts";
import { recordLeave } from "./session-records.ts";
import type { Session } from "../session.ts";
import { localName, type TopicFilter } from "../../../foundation/protocol/mod.ts";
import { isReservation } from "../groups/reservation.ts";
import type { OpenRequest } from "./open-request.ts";

/** Returns the user to whom a session belongs; null if its client was anonymous or unknown, or if it was released. */
export function sessionUser({ writer, lastConnection, will }: Session): string | null {
  if (writer !== null) return writer.identity?.userName || null;
  const { releasedTo, userName } = decodeLastConnection(lastConnection);
  // After a restart, only the will remains of a session that was not stored.
  return (releasedTo ?? userName ?? will?.publication.userName) || null;
}

/**
 * Gives an offline session to another user, or with null to the next user who connects.
 * @param now monotonic milliseconds
 */
export function releaseSession(session: Session, to: string | null, now: number): void {
  const { lastConnection, endsAt, expirySeconds } = session;
  session.lastConnection = encodeLastConnection({ ...decodeLastConnection(lastConnection), releasedTo: to ?? "" });
  recordLeave(session, endsAt === Infinity ? now : endsAt - expirySeconds * 1000);
}

/**
 * Returns false if the session is another user's, and has a subscription that the client may not make. `deny subscribe`
 * does not stop deliveries, so a client identifier would be enough to read the queue. Rights that need a lookup are
 * checked by their receive gate.
 */
export function mayResume(session: Session, { permissions, userName = null }: OpenRequest): boolean {
  if (permissions === null) return true;
  const last = decodeLastConnection(session.lastConnection);
  // The user of an imported session is unknown. After a repair has lost the user, every client is checked.
  if (last.releasedTo !== lostUser && (last.listener === null || last.userName === userName)) return true;
  for (const { node, group } of session.subscriptions) {
    // A lost subscription may have had any filter.
    const filter = node.filter === lostFilterOf(session.clientId) ? ("#" as TopicFilter) : localName(node.filter);
    // A stream's reader checks its filter, without the position, before each delivery.
    if (filter.startsWith("$stream/") || isReservation(filter)) continue;
    const decision = permissions.maySubscribe({ filter, shareName: group?.shareName ?? null });
    if (!(decision instanceof Promise) && !decision.allowed && decision.isTemporary !== true) return false;
  }
  return true;
}
