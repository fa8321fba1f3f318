import type { Logger } from "../base/mod.ts";
import { deliverLeft } from "../mesh/mod.ts";
import { ReasonCode } from "../protocol/mod.ts";
import type { SessionRestorer } from "../session/mod.ts";
import { type Journal, LocalJournal, SharedJournal } from "../store/mod.ts";
import type { Shard } from "./shard.ts";

/**
 * Resolves when everything recorded so far is safe. A full disk is not waited for: it keeps nobody from connecting, and
 * what needs it is refused until there is room.
 */
export async function settledUnlessFull(journal: Journal): Promise<void> {
  if (await journal.attempted()) return;
  if (journal.refusal !== ReasonCode.quotaExceeded) await journal.settled();
}

/** A part when the last one is safe: it is much where many were connected, and clients that have come go first. */
async function recordAbsences(restorer: SessionRestorer, journal: LocalJournal | SharedJournal): Promise<void> {
  while (restorer.recordAbsences(journal.log)) await journal.settled();
}

/**
 * Everything that was there before, first of all routes: a listener that opens earlier would lose messages.
 * @throws WorldError `store_damaged`
 */
export async function restoreShard(shard: Shard, journal: Journal, logger: Logger): Promise<void> {
  if (!(journal instanceof LocalJournal || journal instanceof SharedJournal)) return;
  const restorer = shard.restorer();
  await journal.restore(restorer);
  await restorer.dropDoubles();
  const { router, dispatcher, mesh } = shard;
  const { log } = journal;
  const dependencies = { router, dispatcher, log, restorer, hasOthers: mesh !== null };
  const left = deliverLeft(restorer.left, dependencies);
  for (const topic of restorer.outdated) {
    // While the store was read another shard may have recorded a new one, which is to stay.
    if (mesh?.hasRetained(topic.name) !== true || !dispatcher.levels.keeps(topic.name)) shard.clearRetained(topic);
  }
  restorer.recordShardIndexes(log);
  restorer.removeMarks(log, journal instanceof SharedJournal ? journal.indexCount : 1);
  restorer.finish();
  // What was on its way when the process ended is where it was to go, or still on its way.
  await settledUnlessFull(journal);
  mesh?.ready(left);
  void recordAbsences(restorer, journal);
  if (restorer.refused > 0) {
    logger.warn("not everything in the store could be taken over", { refused: restorer.refused });
  }
  const { delayedMessages: delayed } = shard.statistics;
  if (shard.sessions.size === 0 && shard.retained.count === 0 && delayed === 0) return;
  logger.info("restored", {
    sessions: shard.sessions.size,
    subscriptions: shard.router.subscriptionCount,
    retained: shard.retained.count,
    delayed,
  });
}
