import { isDataFolder } from "../store/mod.ts";
import { inspectFolder } from "./inspect-folder.ts";
import { emptyFolder } from "./open-folder.ts";

/**
 * Empties a data directory that has no sessions, messages, streams or queues. Returns false, and changes nothing, if it
 * has any.
 * @throws AkasaError the directory is in use or unreadable
 */
export async function emptyIfUnused(path: string): Promise<boolean> {
  if (!(await isDataFolder(path))) return true;
  const { sessions, retainedMessages, delayedMessages, streams, queues } = await inspectFolder(path, {
    sessionsMax: 1,
  });
  if (sessions.length + retainedMessages + delayedMessages + streams.length + queues.length > 0) return false;
  await emptyFolder(path);
  return true;
}
