// [MQTT-4.8.2-5] A QoS 2 job that may have been sent stays with its member. After a crash, that holds for as many
// messages at the head of the stored queue as the client's window had. A job that has waited in the queue, because a
// strategy has bound it to the member, is therefore sent only once the acknowledgements before it are committed.
import type { ClientWriter } from "../delivery/client-writer.ts";
import type { Mailbox } from "../queue/mailbox.ts";
import type { Outbox } from "../queue/outbox.ts";

/** The last commit that a connection has waited for. */
export interface BoundJobWait {
  /** After the commit, the store counts the messages up to this sequence number as possibly sent. */
  readonly coveredTo: number;
  isOver: boolean;
}

/** Returns true if the next message has to wait for a commit. One commit covers all messages that have room now. */
export function boundJobAwaitsCommit({ context }: Mailbox, writer: ClientWriter, outbox: Outbox): boolean {
  const { journal, loop, boundJobWaits: waits } = context;
  const last = waits.get(writer);
  if (last?.isOver === false) return true;
  if (outbox.sequence(outbox.next) <= (last?.coveredTo ?? 0)) return false;
  if (journal.log === null || journal.isSafe(journal.log.nextHandle - 1)) return false;
  const coveredTo = outbox.sequence(Math.min(outbox.last, outbox.next + outbox.room(writer) - 1));
  const wait = { coveredTo, isOver: false };
  waits.set(writer, wait);
  void journal.settled().then(() => {
    wait.isOver = true;
    loop.wake();
    writer.pumpLater();
  });
  return true;
}
