// Writes session lifecycle events to the journal.
import type { EventLog } from "../../../storage/store/mod.ts";
import { DurableQueue } from "../stored/durable-queue.ts";
import type { OpenRequest } from "./open-request.ts";
import type { Session } from "../session.ts";
import type { ArmedWill } from "../wills/will.ts";
import { LocalSession } from "../local/local-session.ts";

/**
 * Records an opened session. Returns true if CONNACK must wait: for a new session, a longer expiry or a will, or
 * because queued QoS 0 messages wait for this record. A device that sleeps soon after its CONNACK would never get them.
 */
export function recordOpen(
  session: Session,
  present: boolean,
  { keepAliveSeconds = 0, lastConnection = "" }: Pick<OpenRequest, "keepAliveSeconds" | "lastConnection"> = {},
): boolean {
  const { journal } = session.context;
  const { log } = journal;
  if (log === null) return false;
  const { clientId, expirySeconds, will } = session;
  if (!present && expirySeconds > 0) {
    session.durable = new DurableQueue(log.nextSession(), session.context, log, expirySeconds);
    session.durable.begunAt = log.nextHandle;
    log.session(session.durable.session, clientId, expirySeconds);
  }
  const { durable } = session;
  // While the store is failing, clients that keep reconnecting with a will must not exhaust memory.
  const isWillRecorded = will !== null && journal.admit("buffer") === "admitted";
  if (durable === null) {
    if (isWillRecorded) recordLastWill(will, log, keepAliveSeconds);
    return false;
  }
  const isLonger = expirySeconds > durable.expirySeconds;
  recordExpiry(session);
  if (present) durable.resumedAt = log.nextHandle;
  recordConnected(session, lastConnection);
  if (isWillRecorded) log.will(durable.session, will.publication, will.delaySeconds);
  else if (durable.hasWill) log.willGone(durable.session);
  durable.hasWill = isWillRecorded;
  if (session.queuesQos0 && session.queued > 0 && durable.awaitsPresence()) {
    log.awaitRecorded();
    return true;
  }
  // A client may reconnect before its session's creation is committed. The session then still counts as new.
  return !present || !journal.isSafe(durable.begunAt) || isLonger || will !== null;
}

/** Records that the session's client is connected. */
export function recordConnected({ durable, writer }: Session, lastConnection: string): void {
  if (durable === null) return;
  // Messages that may have been sent before a crash count until they are resent.
  const quota = Math.min(Math.max(writer?.sendQuota ?? 0, durable.unsureCount), 0xffff);
  durable.log.presenceOf(durable.session, { offlineSince: 0, sentTo: durable.usedTo, quota, lastConnection });
}

/** Milliseconds that a client has to notice a restart or a failover and reconnect, before its will is published. */
export function willGraceMilliseconds(keepAliveSeconds: number): number {
  return keepAliveSeconds === 0 ? 90_000 : keepAliveSeconds * 1500;
}

/**
 * Records the will of a client without a stored session, so that it is still published if the broker and the client
 * fail together. CONNACK does not wait for this record.
 */
export function recordLastWill(will: ArmedWill, log: EventLog, keepAliveSeconds: number): void {
  const key = log.lastWill(will.publication, willGraceMilliseconds(keepAliveSeconds));
  will.forget = () => log.lastWillGone(key);
}

/** Records that the session's client has disconnected. @param since monotonic milliseconds; default: now */
export function recordLeave(session: Session, since?: number): void {
  const { durable } = session;
  if (durable === null) return;
  recordExpiry(session);
  const { log, usedTo: sentTo, unsureCount: quota } = durable;
  log.presenceOf(durable.session, {
    offlineSince: since === undefined ? log.time.now() : log.time.storedOf(since),
    sentTo,
    quota,
    lastConnection: session.lastConnection,
  });
  if (session.will === null) recordNoWill(session);
}

/** Records the session's expiry interval if it has changed. */
export function recordExpiry({ clientId, durable, expirySeconds }: Session): void {
  if (durable === null || expirySeconds === durable.expirySeconds) return;
  durable.expirySeconds = expirySeconds;
  durable.log.session(durable.session, clientId, expirySeconds);
}

/** Records that the session no longer has a will. */
export function recordNoWill({ durable }: Session): void {
  if (durable === null || !durable.hasWill) return;
  durable.hasWill = false;
  durable.log.willGone(durable.session);
}

/** Records the handoff of a stored session to the shard with this index, with all state that the shard needs. */
export function recordHandoff(session: Session, shardIndex: number): void {
  const { durable, expirySeconds, endsAt, lastConnection } = session;
  if (durable === null) return;
  recordExpiry(session);
  const offline = endsAt === Infinity ? session.context.now() : endsAt - expirySeconds * 1000;
  const offlineSince = durable.log.time.storedOf(offline);
  // Flows need the exact arrival times, which only the stored messages have.
  if (session instanceof LocalSession) session.evict(0);
  const { session: number, unsureCount: quota } = durable;
  // An in-process session never reuses a sequence number, even if its queue is empty.
  const sentTo = session instanceof LocalSession ? durable.lastSequence : durable.sentTo;
  durable.log.handedOver(number, { offlineSince, sentTo, quota, shardIndex, lastConnection });
  if (session.will === null) recordNoWill(session);
}
