import type { TopicFilter } from "../../protocol/mod.ts";
import type { Router } from "../../router/mod.ts";
import type { Dispatcher, OldOrNewShard, SessionRestorer } from "../../session/mod.ts";
import type { EventLog, ForwardedMessage } from "../../store/mod.ts";
import { ForwardedKind, readHandOn } from "../routing/durable-forwarding.ts";

/** Dependencies of {@link deliverLeft}. */
export interface LeftDependencies {
  readonly router: Router;
  readonly dispatcher: Dispatcher;
  readonly log: EventLog;
  readonly restorer: Pick<SessionRestorer, "findMoves" | "isFor" | "takeFor">;
  /** False if there is only one shard, which then has all members of all shared groups. */
  readonly hasOthers: boolean;
}

/**
 * Delivers the messages that were in transit between shards when the process ended. Call it after all sessions are
 * restored and before anything else happens.
 * @returns the entries that must wait for the other shards: messages for shared groups
 */
export function deliverLeft(
  left: readonly ForwardedMessage[],
  dependencies: LeftDependencies,
): readonly ForwardedMessage[] {
  const { log, restorer, hasOthers } = dependencies;
  const isLater = ({ what }: ForwardedMessage): boolean => what === ForwardedKind.handOn && hasOthers;
  // In commit order, regardless of the target slot.
  const now = left.filter((forwarded) => !isLater(forwarded)).toSorted((one, other) => one.number - other.number);
  restorer.findMoves();
  for (const shardIndex of ["old", "new"] as const) {
    restorer.takeFor(shardIndex);
    for (const forwarded of now) deliver(forwarded, shardIndex, dependencies);
  }
  for (const { shardIndex, number } of now) log.delivered(shardIndex, number);
  return left.filter(isLater);
}

function deliver(
  forwarded: ForwardedMessage,
  shardIndex: OldOrNewShard,
  { router, dispatcher, restorer }: LeftDependencies,
): void {
  const { publication, what, terms } = forwarded;
  if (publication === null || what === ForwardedKind.copy) return;
  if (what !== ForwardedKind.handOn) {
    const topic = router.topics.findName(publication.topic.name);
    dispatcher.deliverLate(publication, topic, (subscriber) => restorer.isFor(subscriber, forwarded) === shardIndex);
  } else if (shardIndex === "old") {
    const { group } = readHandOn(terms);
    publication.durable = true;
    dispatcher.deliverLateShared(publication, router.sharedGroup(group.filter as TopicFilter, group.shareName));
  }
}
