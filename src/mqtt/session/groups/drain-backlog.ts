// Gives the messages of backlogs to the members that have room, oldest first.
import { hasAffinity, Readiness } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { DeadlineHeap, type HeapItem } from "../expiry/deadline-heap.ts";
import { DropReason } from "../statistics.ts";
import type { BacklogExchange } from "./backlog-exchange.ts";
import type { BacklogQueue } from "./backlog-queue.ts";
import type { GroupBacklog } from "./group-backlog.ts";
import { deliverTo, mayBeTakenLater } from "./members.ts";
import type { SessionContext } from "../session-context.ts";

/** The work per step, by `Publication.keptBytes`: about 800 small messages. */
const stepBytes = 256 * 1024;

interface Head extends HeapItem {
  readonly backlog: GroupBacklog;
  readonly queue: BacklogQueue;
}

/** Runs one step. Returns `unfinished` if it stopped early to let other work run. */
export function drainBacklogs(
  backlogs: readonly GroupBacklog[],
  context: SessionContext,
): "idle" | "moved" | "unfinished" {
  const { dispatcher, now, order } = context;
  const heads = new DeadlineHeap<Head>();
  const enter = (head: Head): void => {
    head.queue.peek();
    heads.set(head, head.queue.rank);
  };
  for (const backlog of backlogs)
    for (const queue of backlog.queues) enter({ backlog, queue, deadline: Infinity, heapIndex: 0 });
  // A worker on another shard may be in several groups, so a request also moves the older jobs of the other groups.
  let asked = backlogs.filter(({ isAttended, requests }) => !isAttended && requests.size > 0);
  const reading = new Set<GroupBacklog>();
  let bytes = 0;
  for (let head = heads.takeDue(Infinity); head !== null; head = heads.takeDue(Infinity)) {
    if (bytes >= stepBytes) return "unfinished";
    const { backlog, queue } = head;
    const publication = queue.first;
    if (publication === null) reading.add(backlog);
    if (publication === null && !backlog.isAttended) asked = [];
    if (publication === null || reading.has(backlog) || (queue.kind === "waiting" && backlog.awaitsOlder)) continue;
    publication.durable = dispatcher.levels.keeps(publication.topic.name);
    // [MQTT-3.3.2-5]
    if (publication.secondsLeft(now()) === 0) {
      queue.shift();
      queue.drop(DropReason.expired, publication);
    } else {
      order.offered = queue.rank;
      try {
        const isGiven = give(head, publication, backlog.isAttended ? [backlog] : asked, context);
        if (!isGiven && !skip(head, publication, context)) continue;
      } finally {
        order.offered = Infinity;
      }
    }
    bytes += publication.keptBytes;
    enter(head);
  }
  return bytes > 0 ? "moved" : "idle";
}

/** Asks the other shards for their jobs. Older jobs are fetched even while the members are busy with other messages. */
export function requestJobs(backlog: GroupBacklog, exchange: BacklogExchange): void {
  const { local, crossShard } = backlog;
  if (local === null || crossShard === null || crossShard.backlogs.length === 0) return;
  if (!backlog.isAttended || backlog.has("returned")) return;
  const { room } = local;
  exchange.request(crossShard, room, room === 0 || backlog.has("waiting") ? "unattended" : "all");
}

/**
 * Gives the queue's first message to a member or to another shard. Returns false if none has room for it.
 * @param asked the backlogs whose requests may move the message
 */
function give(
  { backlog, queue }: Head,
  publication: Publication,
  asked: readonly GroupBacklog[],
  { dispatcher: { choice }, order, sessions }: SessionContext,
): boolean {
  const { local, crossShard } = backlog;
  const { exchange } = sessions.groups.backlogs;
  // A single member blocks no other member's keys, so its jobs can wait here for their turn.
  const isBound = hasAffinity(choice.strategy) && !backlog.isMixed && (crossShard ?? local)?.onlineCount !== 1;
  const bound = isBound ? (crossShard?.choose(choice, publication, queue.excluded) ?? null) : null;
  const position = bound?.position ?? -1;
  let shard = bound?.shard ?? -1;
  if (bound === null || shard === exchange?.shards.shard) {
    // A skipped job may be one that only a QoS 0 member can receive.
    const qosMin = backlog.isMixed && (queue.kind !== "skipped" || !backlog.isAttended) ? 1 : 0;
    const member =
      local?.choose(choice, publication, position, isBound ? Readiness.busy : Readiness.ready, qosMin) ?? null;
    if (member !== null) {
      queue.shift();
      deliverTo(member, publication);
      return true;
    }
    shard = -1;
    for (const each of asked)
      if (shard < 0 && each.size > 0) shard = exchange?.requester(backlog, each, queue.excluded) ?? -1;
  }
  if (shard < 0 || exchange === null || crossShard === null) return false;
  queue.shift();
  // The strategy would choose this shard again, and the job would circle between the two shards.
  const excluded = bound?.shard === exchange.shards.shard ? [...queue.excluded, bound.shard] : queue.excluded;
  const arrival = queue.kind === "waiting" && position < 0 ? Math.max(0, order.offered) : undefined;
  exchange.move(publication, backlog, { shard, position, arrival }, excluded);
  return true;
}

/**
 * Sets the queue's first message aside if it blocks a member that has room and cannot receive it. Drops the message if
 * no member can receive it. Returns false if the message stays.
 */
function skip(
  { backlog, queue }: Head,
  publication: Publication,
  { dispatcher: { choice }, order, sessions }: SessionContext,
): boolean {
  const { local } = backlog;
  const { exchange } = sessions.groups.backlogs;
  if (local === null || !backlog.isAttended || !local.isBlockedBy(publication)) return false;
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
  order.offered = Infinity;
  skipped.push(publication);
  return true;
}
