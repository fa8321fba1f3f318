// Backpressure for an application that publishes faster than its connected subscribers read.

import { nextTurn, pause, systemClock } from "../../foundation/base/mod.ts";
import type { OutgoingMessage } from "../../mqtt/hooks/mod.ts";
import { Session } from "../../mqtt/session/mod.ts";
import type { OperationShard } from "./operation.ts";
import { routedTopicOf } from "./tenants.ts";

/** The topics of recent messages. */
export interface RoomArgs {
  readonly topics: readonly Pick<OutgoingMessage, "topic" | "tenant">[];
}

/** A subscriber that needs longer to make room no longer slows the publisher, and with it the other subscribers. */
const waitMillisecondsMax = 2000;
const pollMilliseconds = 2;

/** A cache of the subscribers that have exceeded that time, and have not caught up since. */
const stalled = new WeakSet<Session>();

/** Resolves when no connected subscriber of the topics on this shard has a queue that is more than half full. */
export async function awaitRoom({ context }: OperationShard, { topics }: RoomArgs): Promise<null> {
  // A loop of awaited calls never returns to the event loop, so no acknowledgement would be read.
  await nextTurn();
  const { router } = context.dependencies;
  const lagging = new Set<Session>();
  for (const name of new Set(topics.map(routedTopicOf))) {
    for (const { subscriber } of router.route(router.topics.findName(name)).direct) {
      if (!(subscriber instanceof Session)) continue;
      if (!isLagging(subscriber)) stalled.delete(subscriber);
      else if (!stalled.has(subscriber)) lagging.add(subscriber);
    }
  }
  // Clients read in real time, even if a test controls the broker's clock.
  const deadline = systemClock.now() + waitMillisecondsMax;
  for (const session of lagging) {
    while (isLagging(session) && systemClock.now() < deadline) await pause(systemClock, pollMilliseconds);
    if (isLagging(session)) stalled.add(session);
  }
  return null;
}

function isLagging({ online, queued, queuedMessagesMax, queuedBytes, queueLimits }: Session): boolean {
  return online && (queued > queuedMessagesMax / 2 || queuedBytes > queueLimits.queuedBytesMax / 2);
}
