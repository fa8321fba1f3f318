// What a shard does once its store has been repaired.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { FaultLogger, type Logger } from "../../../foundation/base/mod.ts";
import type { Config } from "../../../foundation/config/mod.ts";
import { Connection, describeConnection } from "../../../mqtt/connection/mod.ts";
import { recordLeave, recordOpen, type Session } from "../../../mqtt/session/mod.ts";
import { corruptFolder, encodeLastConnection, type Journal, lostFilterOf } from "../../../storage/store/mod.ts";

const sessionsPerCommit = 5000;

/**
 * Records sessions, their owners and their subscriptions again. If the repair has lost a session that is still in
 * memory, the next start would otherwise delete its queue, including the messages that are acknowledged until then.
 */
export async function recordSessionsAgain(sessions: Iterable<Session>, journal: Journal): Promise<void> {
  let count = 0;
  for (const session of sessions) {
    const { clientId, durable, subscriptions, writer, endsAt, expirySeconds } = session;
    if (durable === null) continue;
    durable.log.session(durable.session, clientId, durable.expirySeconds);
    if (writer instanceof Connection)
      recordOpen(session, true, { lastConnection: encodeLastConnection(describeConnection(writer)) });
    else if (session.lastConnection !== "")
      recordLeave(session, endsAt === Infinity ? undefined : endsAt - expirySeconds * 1000);
    durable.log.unsubscribed(durable.session, lostFilterOf(clientId));
    // Retain Handling only matters at the time of the SUBSCRIBE.
    for (const subscription of subscriptions) {
      const replay = session.context.replays.markOf(session, subscription);
      durable.subscribed(subscription, { handling: 0, replay, commit: "awaited" });
    }
    for (const position of session.context.replays.positionsOf(session)) position.recordAll();
    if (++count % sessionsPerCommit === 0) await journal.settled();
  }
  await journal.settled();
}

/** Returns a function that reports a fault for each repair that no operator has acknowledged. */
export function repairFaults({ data_dir: path }: Config, { statistics }: Journal, logger: Logger): () => Promise<void> {
  /** The number of repairs at which there was no report. A healthy broker reads no file. */
  let clearAt = existsSync(join(path, corruptFolder)) ? null : 0;
  return async function refresh(): Promise<void> {
    const { repairs = 0 } = statistics;
    if (repairs === clearAt) return;
    const { readRepairReports } = await import("../../../storage/archive/mod.ts");
    const reports = await readRepairReports(path).catch(() => null);
    // The faults stay as they are while the directory is unreadable.
    if (reports === null) return;
    if (reports.length === 0) clearAt = repairs;
    const faults = reports.map(
      ({ name, lost }) => ({ kind: "storeRepaired", subject: `${name} lost ${lost}` }) as const,
    );
    FaultLogger.report(logger, refresh, faults);
  };
}
