import { type CrossShardGroup, hasAffinity, Readiness, type SharedChoice, type Subscriber } from "../router/mod.ts";
import type { Publication } from "../store/mod.ts";
import type { RemoteShards, GroupProgress } from "./remote-shards.ts";
import type { Receiver } from "./receiver.ts";

/** Maximum number of rounds over all shards. Members may move between shards faster than the message does. */
const roundsMax = 4;

/**
 * Delivers a message to one member of a shared group that spans several shards (MQTT 5.0 section 4.8.2).
 *
 * The membership that other shards announced may be stale. The chosen shard therefore checks its own members, and
 * forwards the message if none can take it: first to shards with online members, then, at QoS 1 and 2, to shards with
 * offline members. Only one shard holds the message at a time, so exactly one member receives it. Each round tries a
 * shard at most once per member kind, so the search terminates.
 *
 * The first round skips stalled members, and the second round skips only members that would drop the message. A member
 * that is merely busy keeps the message, because a detour would let later messages overtake it.
 */
export class GroupDelivery {
  readonly #otherShards: RemoteShards;
  readonly #choice: SharedChoice;

  constructor(otherShards: RemoteShards, choice: SharedChoice) {
    this.#otherShards = otherShards;
    this.#choice = choice;
  }

  /**
   * Routes a message on this shard. Returns false if no member is available.
   * @param origin `queue` for another member's message, which stays in the store until its next delivery is recorded
   */
  begin(
    group: CrossShardGroup,
    publication: Publication,
    except: Subscriber | null,
    origin: "publisher" | "queue" = except === null ? "publisher" : "queue",
  ): boolean {
    const isNew = origin === "publisher";
    return this.#route(group, publication, { kind: "online", position: -1, tried: [], rounds: 0, isNew }, except);
  }

  /** Routes a message forwarded by another shard. Returns false if no member is available. */
  take(group: CrossShardGroup, publication: Publication, progress: GroupProgress): boolean {
    if (this.#deliver(group, publication, progress, null)) return true;
    progress.tried.push(this.#otherShards.shard);
    return this.#route(group, publication, progress, null);
  }

  #route(
    group: CrossShardGroup,
    publication: Publication,
    progress: GroupProgress,
    except: Subscriber | null,
  ): boolean {
    const own = this.#otherShards.shard;
    for (;;) {
      const chosen = group.choose(progress.kind, this.#choice, publication, progress.tried);
      if (chosen === null) {
        if (!nextRound(progress, publication.qos > 0 || this.#choice.queuesQos0 === true)) return false;
        continue;
      }
      progress.position = chosen.position;
      if (chosen.shard !== own) {
        this.#otherShards.handOn(publication, chosen.shard, group, progress);
        return true;
      }
      if (this.#deliver(group, publication, progress, except)) return true;
      progress.tried.push(own);
    }
  }

  #worstIn({ rounds }: GroupProgress): Readiness {
    if (rounds > 1) return Readiness.full;
    return rounds === 0 && !hasAffinity(this.#choice.strategy) ? Readiness.busy : Readiness.stalled;
  }

  /** Returns true if the message was delivered to a member on this shard. */
  #deliver(
    group: CrossShardGroup,
    publication: Publication,
    progress: GroupProgress,
    except: Subscriber | null,
  ): boolean {
    const { local } = group;
    if (local === null) return false;
    const pick = { position: progress.position, except, worst: this.#worstIn(progress) };
    let member = local.chooseAmong(progress.kind, this.#choice, publication, pick);
    // The client may have reconnected since the message was forwarded.
    if (member === null && progress.kind === "offline")
      member = local.chooseAmong("online", this.#choice, publication, pick);
    if (member === null) return false;
    (member.subscriber as Receiver).deliver(publication, member, publication.retain && member.retainAsPublished);
    return true;
  }
}

/**
 * Switches between online and offline members. Returns false if no rounds are left.
 * @param isQueued true if the message is queued for an offline member
 */
function nextRound(progress: GroupProgress, isQueued: boolean): boolean {
  if (progress.rounds >= (isQueued ? roundsMax : 2)) return false;
  // A stalled member is still preferred to an offline member.
  const triesOffline = isQueued && progress.kind === "online" && progress.rounds > 0;
  if (!triesOffline) progress.rounds++;
  progress.kind = triesOffline ? "offline" : "online";
  progress.tried.length = 0;
  return true;
}
