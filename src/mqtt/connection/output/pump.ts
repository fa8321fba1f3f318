import type { Session } from "../../session/mod.ts";
import { drainReportedAbove } from "../../../network/transport/mod.ts";
import type { Connection } from "../connection.ts";
import { isHalfFull, type LiveMessages } from "../subscribe/live-messages.ts";
import { sendPendingRetained } from "../subscribe/pending-retained.ts";

/** A replay is slow if its client takes fewer messages in this time. Tools that list retained messages are faster. */
const promptReplay = { messages: 256, milliseconds: 1000 } as const;

/** Sends a client's pending output: the session's queue, then retained messages, then buffered live messages. */
export function pump(connection: Connection): void {
  const { session, live, phase } = connection;
  if (session === null || phase !== "open" || connection.connackWaits || connection.leftover !== null) return;
  // The replay must not send the retained value of a broadcast before the older messages in the buffer.
  if (live?.isEmpty === false) connection.context.dependencies.dispatcher.broadcasts.finish("retained");
  if (live !== null) live.state = "passing";
  let unfinished = session.pump();
  if (connection.pendingRetained !== null && session.queued === 0 && !connection.subackWaits)
    unfinished = sendPendingRetained(connection, session, connection.pendingRetained) || unfinished;
  if (live !== null && releaseLive(connection, session, live)) unfinished = true;
  connection.consumers?.pump();
  const hasBacklog = connection.context.dependencies.sessions.groups.backlogs.onRoom(session);
  // The rest waits for an acknowledgement or a drain event, or for the next turn if neither will occur.
  const stuck = connection.overfull && connection.channel.waitingBytes <= drainReportedAbove;
  const waiting =
    session.hasUnsent ||
    hasBacklog ||
    connection.live !== null ||
    connection.consumers !== null ||
    (connection.pendingRetained !== null && !connection.subackWaits);
  if (unfinished || (stuck && waiting)) connection.pumpLater();
}

/** Sends buffered live messages after the replay. Returns true if more could be sent right now. */
function releaseLive(connection: Connection, session: Session, live: LiveMessages): boolean {
  const { settings, reserve } = connection.context;
  // Each message that passes the replay may add a retained message to the queue.
  const mayWait = connection.pendingRetained !== null && !live.isFull;
  const ready = (): boolean => !connection.congested && !(mayWait && isHalfFull(session));
  const isReleased = connection.pendingRetained === null || live.replayPace === "slow";
  // If the buffer is full, live messages alternate with retained messages.
  if (isReleased || live.isFull) live.release(session, settings.retainedBatch, ready);
  // Sending may have closed the connection.
  if (connection.session === null) return false;
  if (!live.hasQueued(session) && connection.pendingRetained === null && live.isEmpty) {
    connection.live = null;
    reserve.forget(live);
    return false;
  }
  if (live.replayPace === "unknown" && session.queued > 0) measureReplay(connection, live);
  const more = isReleased && !live.isEmpty && ready();
  live.state = "holding";
  return more;
}

function measureReplay(connection: Connection, live: LiveMessages): void {
  const { loop } = connection.context.dependencies;
  const { messagesOut } = connection;
  live.replayPace = "measuring";
  loop.after(promptReplay.milliseconds, () => {
    if (connection.live !== live || connection.isOver) return;
    loop.wake();
    live.replayPace = connection.messagesOut - messagesOut < promptReplay.messages ? "slow" : "unknown";
    connection.pumpLater();
  });
}
