import type { EventLog, Journal } from "../store/mod.ts";
import { DurableQueue } from "./durable-queue.ts";
import type { Session } from "./session.ts";
import type { ArmedWill } from "./will.ts";

/** Records that a session was opened. True if the client relies on it: a new session, a longer one, or a will. */
export function recordOpen(session: Session, present: boolean, journal: Journal, keepAliveSeconds = 0): boolean {
  const { log } = journal;
  if (log === null) return false;
  const { clientId, expirySeconds, will, writer } = session;
  if (!present && expirySeconds > 0) {
    session.durable = new DurableQueue(log.nextSession(), journal, log, expirySeconds);
    session.durable.begunAt = log.nextHandle;
    log.session(session.durable.session, clientId, expirySeconds);
  }
  const { durable } = session;
  // While the store fails, clients that come again and again with a will must not fill the memory.
  const isWillRecorded = will !== null && !journal.isBacklogFull;
  if (durable === null) {
    if (isWillRecorded) recordLastWill(will, log, keepAliveSeconds);
    return false;
  }
  const isLonger = expirySeconds > durable.expirySeconds;
  recordExpiry(session);
  // What an earlier connection may have got before a crash counts until it is sent again.
  const quota = Math.max(writer?.sendQuota ?? 0, durable.unsureCount);
  log.presence(durable.session, 0, durable.usedTo, Math.min(quota, 0xffff));
  if (isWillRecorded) log.will(durable.session, will.publication, will.delaySeconds);
  else if (durable.hasWill) log.willGone(durable.session);
  durable.hasWill = isWillRecorded;
  // A client may be back before its first CONNACK has left: then the session is as new as it was.
  return !present || !durable.isSafe(durable.begunAt) || isLonger || will !== null;
}

/** Milliseconds in which a client without Keep Alive is to be back after a restart. */
const patienceMilliseconds = 90_000;

/**
 * Records the will of a client whose session ends with its connection: if the broker ends first, together with the
 * client, nobody else could tell that this has gone. Nobody waits for it.
 */
function recordLastWill(will: ArmedWill, log: EventLog, keepAliveSeconds: number): void {
  const patience = keepAliveSeconds === 0 ? patienceMilliseconds : keepAliveSeconds * 1500;
  const key = log.lastWill(will.publication, patience);
  will.forget = () => log.lastWillGone(key);
}

/** Records that the session's client has gone. */
export function recordLeave(session: Session): void {
  const { durable } = session;
  if (durable === null) return;
  recordExpiry(session);
  durable.log.presence(durable.session, durable.log.time.now(), durable.usedTo, durable.unsureCount);
  if (session.will === null) recordNoWill(session);
}

/** Records the session's expiry interval where it has changed. */
export function recordExpiry({ clientId, durable, expirySeconds }: Session): void {
  if (durable === null || expirySeconds === durable.expirySeconds) return;
  durable.expirySeconds = expirySeconds;
  durable.log.session(durable.session, clientId, expirySeconds);
}

/** Records that the session has no will any more. */
export function recordNoWill({ durable }: Session): void {
  if (durable === null || !durable.hasWill) return;
  durable.hasWill = false;
  durable.log.willGone(durable.session);
}
