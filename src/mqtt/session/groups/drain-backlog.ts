// Gives the messages of a backlog to the members that have room.
import { hasAffinity, Readiness, type SharedChoice } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { DurabilityLevels } from "../durability-levels.ts";
import { DropReason } from "../statistics.ts";
import type { BacklogExchange } from "./backlog-exchange.ts";
import type { BacklogQueue } from "./backlog-queue.ts";
import type { GroupBacklog } from "./group-backlog.ts";
import { deliverTo, mayBeTakenLater, worstAccepted } from "./members.ts";

/** Dependencies of {@link drainBacklog}. */
export interface DrainDependencies {
  readonly choice: SharedChoice;
  readonly levels: DurabilityLevels;
  /** Null with a single shard. */
  readonly exchange: BacklogExchange | null;
  /** Monotonic milliseconds. */
  readonly now: () => number;
}

/** The work per step, by `Publication.keptBytes`: about 800 small messages. */
const stepBytes = 256 * 1024;

/** Runs one step. Returns true if it stopped early to let other work run. */
export function drainBacklog(backlog: GroupBacklog, dependencies: DrainDependencies): boolean {
  const isUnfinished = drainQueues(backlog, dependencies);
  const { local, crossShard } = backlog;
  if (local === null || crossShard === null || crossShard.backlogs.length === 0) return isUnfinished;
  const room = backlog.has("returned") ? 0 : local.room;
  if (room > 0) dependencies.exchange?.request(crossShard, room, backlog.has("waiting") ? "unattended" : "all");
  return isUnfinished;
}

function drainQueues(backlog: GroupBacklog, dependencies: DrainDependencies): boolean {
  const { levels, now } = dependencies;
  let bytes = 0;
  for (const queue of backlog.queues) {
    if (queue.kind === "waiting" && awaitsOlder(backlog, dependencies)) return false;
    while (queue.queued > 0) {
      if (bytes >= stepBytes) return true;
      const publication = queue.peek();
      if (publication === null) return false;
      bytes += publication.keptBytes;
      publication.durable = levels.keeps(publication.topic.name);
      // [MQTT-3.3.2-5]
      if (publication.secondsLeft(now()) === 0) {
        queue.shift();
        queue.drop(DropReason.expired, publication);
      } else if (!give(backlog, queue, publication, dependencies) && !skip(backlog, queue, publication, dependencies)) {
        break;
      }
    }
  }
  return false;
}

function awaitsOlder({ returning, local, crossShard }: GroupBacklog, { exchange }: DrainDependencies): boolean {
  if (returning > 0) return true;
  // Two shards without connected members would wait for each other.
  return crossShard !== null && exchange?.hasOlder(crossShard) === true && (local?.onlineCount ?? 0) > 0;
}

/** Gives the queue's first message to a member or to another shard. Returns false if none has room for it. */
function give(
  backlog: GroupBacklog,
  queue: BacklogQueue,
  publication: Publication,
  { choice, exchange }: DrainDependencies,
): boolean {
  const { local, crossShard } = backlog;
  const isBound = hasAffinity(choice.strategy);
  const bound = isBound ? (crossShard?.choose(choice, publication, queue.excluded) ?? null) : null;
  const position = bound?.position ?? -1;
  let shard = bound?.shard ?? -1;
  if (bound === null || shard === exchange?.shards.shard) {
    const member = local?.choose(choice, publication, position, worstAccepted(choice)) ?? null;
    if (member !== null) {
      queue.shift();
      deliverTo(member, publication);
      return true;
    }
    shard = exchange?.requester(backlog, queue.excluded) ?? -1;
  }
  if (shard < 0 || exchange === null || crossShard === null) return false;
  queue.shift();
  exchange.move(publication, crossShard, { shard, position }, queue.excluded);
  return true;
}

/**
 * Sets the queue's first message aside if it blocks a member that has room and cannot receive it. Drops the message if
 * no member can receive it. Returns false if the message stays.
 */
function skip(
  backlog: GroupBacklog,
  queue: BacklogQueue,
  publication: Publication,
  { choice, exchange }: DrainDependencies,
): boolean {
  const { local } = backlog;
  if (local === null || !local.isBlockedBy(publication)) return false;
  let { excluded } = queue;
  if (local.find(publication, Readiness.full) === null) {
    if (!mayBeTakenLater(backlog, publication, choice, excluded)) {
      const isDenied = local.find(publication, Readiness.unable) === null;
      queue.shift();
      queue.drop(isDenied ? DropReason.denied : DropReason.tooLarge, publication);
      return true;
    }
    if (exchange !== null) excluded = [...new Set([...excluded, exchange.shards.shard])];
  }
  const skipped = backlog.skippedFor(local.audienceOf(publication), excluded, queue);
  if (skipped === queue) return false;
  queue.shift();
  skipped.push(publication);
  return true;
}
