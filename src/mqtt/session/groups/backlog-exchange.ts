// Lets the members on one shard drain the backlog of another shard; see "Shared groups" in docs/internals/delivery.md.
import type { CrossShardGroup, GroupName, RemoteBacklog } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { GroupProgress, RemoteShards } from "../delivery/remote-shards.ts";
import type { GroupBacklog } from "./group-backlog.ts";

/** The state of a shard's backlog, as that shard reports it to one other shard. */
export interface BacklogStatus {
  /** The sender's number of the group. */
  readonly group: number;
  /** True if the backlog has messages for the receiver. */
  readonly isAvailable: boolean;
  /** Messages moved to the receiver since the last status. They may arrive later, through the store. */
  readonly moved: number;
}

/** Carries the records of the exchange. */
export interface BacklogPeers {
  /** The other shards. */
  readonly shards: Iterable<number>;
  report(shard: number, group: GroupName, status: BacklogStatus): void;
  /** Asks for up to `count` messages. The next status ends the request. */
  request(shard: number, group: GroupName, count: number): void;
}

/** How long newer messages wait for a shard that has older messages and does not send them. */
const silenceMilliseconds = 2000;

/** The smallest request. A member with a small Receive Maximum would otherwise wait for a commit per message. */
const requestedMin = 32;

/** Both sides of the exchange on one shard. */
export class BacklogExchange {
  readonly shards: RemoteShards;
  readonly #peers: BacklogPeers;
  readonly #now: () => number;

  constructor(shards: RemoteShards, peers: BacklogPeers, now: () => number) {
    this.shards = shards;
    this.#peers = peers;
    this.#now = now;
  }

  /** Returns a shard with a member of `backlog` that has requested messages of `asked`; -1 if there is none. */
  requester({ crossShard }: GroupBacklog, asked: GroupBacklog, excluded: readonly number[]): number {
    for (const [shard, count] of asked.requests) {
      const wantsMore = count > (asked.moved.get(shard) ?? 0);
      if (wantsMore && !excluded.includes(shard) && crossShard?.hasOnlineAt(shard) === true) return shard;
    }
    return -1;
  }

  /** Sends a message that has just left a backlog. Call {@link report} for that backlog before the turn ends. */
  move(
    publication: Publication,
    { moved, crossShard }: GroupBacklog,
    { shard, ...place }: { readonly shard: number } & Pick<GroupProgress, "position" | "arrival">,
    excluded: readonly number[],
  ): void {
    moved.set(shard, (moved.get(shard) ?? 0) + 1);
    this.shards.handOn(publication, shard, crossShard as CrossShardGroup, {
      kind: "moved",
      ...place,
      tried: [...excluded],
      rounds: 1,
      from: this.shards.shard,
    });
  }

  /** Sends the backlog's status to each shard that has got messages, or whose last status is out of date. */
  report({ name, queues, requests, announced, crossShard, moved: movedTo }: GroupBacklog): void {
    for (const shard of this.#peers.shards) {
      const moved = movedTo.get(shard) ?? 0;
      const isAvailable = queues.some(({ queued, excluded }) => queued > 0 && !excluded.includes(shard));
      const isCurrent = isAvailable ? announced.get(shard) === true : !announced.has(shard) && !requests.has(shard);
      if (isCurrent && moved === 0) continue;
      this.#peers.report(shard, name, { group: crossShard?.id ?? 0, isAvailable, moved });
      requests.delete(shard);
      if (isAvailable) announced.set(shard, true);
      else announced.delete(shard);
    }
    for (const shard of movedTo.keys()) requests.delete(shard);
    movedTo.clear();
  }

  /** Handles another shard's status. */
  reported(group: CrossShardGroup, shard: number, status: BacklogStatus): void {
    const remote = this.#heardFrom(group, shard);
    remote.group = status.group;
    remote.state = status.isAvailable ? "available" : "empty";
    remote.inTransit += status.moved;
  }

  /** Counts a message that another shard has moved here. */
  arrived(group: CrossShardGroup, shard: number): void {
    this.#heardFrom(group, shard).inTransit--;
  }

  /**
   * Requests messages for the members on this shard, which have room for `room` messages.
   * @param from `unattended` for only the shards without a connected member
   */
  request(group: CrossShardGroup, room: number, from: "all" | "unattended"): void {
    for (const remote of group.backlogs) {
      if (remote.state !== "available" || remote.inTransit > 0) continue;
      if (from === "unattended" && group.hasOnlineAt(remote.shard)) continue;
      remote.state = "requested";
      remote.activeAt = this.#now();
      this.#peers.request(remote.shard, group, Math.max(room, requestedMin));
    }
  }

  /** Returns true if a shard without connected members has messages, which are older than the messages here. */
  hasOlder(group: CrossShardGroup): boolean {
    for (const remote of group.backlogs) {
      if (group.hasOnlineAt(remote.shard)) continue;
      if (remote.state === "available") return true;
      if ((remote.state === "requested" || remote.inTransit > 0) && !this.#isSilent(remote)) return true;
    }
    return false;
  }

  /** Forgets the backlogs that are empty, and stops waiting for messages that are overdue. */
  expire(group: CrossShardGroup): void {
    for (const remote of group.backlogs) if (this.#isSilent(remote)) remote.inTransit = 0;
    group.backlogs = group.backlogs.filter(({ state, inTransit }) => state !== "empty" || inTransit !== 0);
  }

  #isSilent({ activeAt }: RemoteBacklog): boolean {
    return this.#now() >= activeAt + silenceMilliseconds;
  }

  #heardFrom(group: CrossShardGroup, shard: number): RemoteBacklog {
    let remote = group.backlogs.find((each) => each.shard === shard);
    if (remote === undefined) {
      remote = { shard, group: -1, state: "empty", inTransit: 0, activeAt: 0 };
      group.backlogs.push(remote);
    }
    remote.activeAt = this.#now();
    return remote;
  }
}
