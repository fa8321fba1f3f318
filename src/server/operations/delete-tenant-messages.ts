import { tenantOf } from "../../foundation/protocol/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import type { LocalSession } from "../../mqtt/session/mod.ts";

/**
 * Deletes the messages of one tenant from the queue of an in-process client that is offline.
 * @param isCurrent checked after each read; false if the session has left this shard, or the deletion was abandoned
 * @returns the number of deleted messages; null if the client or the session's owner interrupted the deletion
 */
export async function deleteTenantMessages(
  session: LocalSession,
  tenant: string,
  isCurrent: () => boolean,
): Promise<number | null> {
  const { outbox, durable } = session;
  if (session.writer !== null) return null;
  const matches = (message: Publication | null): boolean => message !== null && tenantOf(message.topic.name) === tenant;
  const extracted = outbox?.extract((position) => {
    if (!matches(outbox.publication(position))) return false;
    durable?.finished(outbox, position);
    return true;
  });
  session.takeOn(outbox, []);
  let deleted = extracted?.length ?? 0;
  if (durable !== null) durable.redeliveries++;
  try {
    const last = durable?.lastSequence ?? 0;
    for (let after = durable?.loadedTo ?? last; durable !== null && durable.messages > 0 && after < last;) {
      const { absences } = durable;
      const page = await durable.readMessages(after);
      if (session.online || durable.absences !== absences || !isCurrent()) return null;
      after = page.at(-1)?.sequence ?? last;
      for (const message of page.filter(({ publication }) => matches(publication))) {
        durable.handedOver(message);
        deleted++;
      }
    }
    return deleted;
  } finally {
    if (durable !== null) durable.redeliveries--;
    session.shares.reset();
    session.noteRoom();
  }
}
