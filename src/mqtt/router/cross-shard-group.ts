import type { TopicFilter } from "../../foundation/protocol/mod.ts";
import { GroupName } from "./group-name.ts";
import { hashText, type SharedChoice, type SharedGroup, type SharedMessage } from "./shared-group.ts";

/** A shard's members of a shared group, as it announces them. */
export interface GroupMembers {
  /** The number that the shard has given to the group. */
  readonly group: number;
  /** Members whose client is connected. */
  readonly online: number;
  readonly offline: number;
  /** The members with a QoS 0 subscription, connected or not. Default: 0. */
  readonly qos0Count?: number;
  /** Since when the shard has had a connected member, on the mesh clock; 0 if it has none. */
  readonly since: number;
}

/** A shard with members of a group. */
export interface ShardMembers extends GroupMembers {
  readonly shard: number;
}

/** Another shard's backlog of a group, as that shard last reported it. */
export interface RemoteBacklog {
  readonly shard: number;
  /** The number that the shard has given to the group. */
  group: number;
  state: "empty" | "available" | "requested";
  /** Messages reported as moved here, minus those that have arrived. Either may come first. */
  inTransit: number;
  /** Monotonic milliseconds of the last request, status or message. */
  activeAt: number;
}

/** The chosen shard, and the member there. Reused, so it is valid only until the next choice. */
export class CrossShardChoice {
  shard = -1;
  /** Index of the member among the connected members of that shard; -1 lets the shard choose. */
  position = -1;
}

/** The local shard, as seen by {@link CrossShardGroup}. */
export interface OwnShard {
  readonly shard: number;
  /** A time on the mesh clock that is later than all previous ones. */
  readonly tick: () => number;
  /** The group's members on this shard have changed. */
  readonly onChanged: (group: CrossShardGroup) => void;
}

/**
 * A shared subscription over all shards (MQTT 5.0 section 4.8.2), as this shard knows it.
 *
 * The members of all shards form one list, ordered by shard, from which a strategy chooses as if there were one shard:
 *
 *     shard        0         1       3
 *     members   a  b  c  |  d  e  |  f          the fifth member is the second one on shard 1
 *
 * The member counts of other shards come from their latest announcements. If a count is stale, the chosen shard
 * forwards the message.
 */
export class CrossShardGroup extends GroupName {
  /** The number of the group in messages between this shard and others. */
  readonly id: number;
  /** The members on this shard; null if there are none. */
  local: SharedGroup | null = null;
  /** Number of members in a handoff from this shard. They return here if the handoff fails. */
  leaving = 0;
  /** Other shards with members, by number. */
  places: ShardMembers[] = [];
  /** The backlogs of other shards. A shard can have a backlog without having members. */
  backlogs: RemoteBacklog[] = [];
  readonly #own: OwnShard;
  readonly #choice = new CrossShardChoice();
  #since = 0;
  #cursor = 0;

  constructor(target: { filter: TopicFilter; shareName: string }, id: number, own: OwnShard) {
    super(target.shareName, target.filter);
    this.id = id;
    this.#own = own;
  }

  /** True if this shard has something to announce. */
  get hasOwn(): boolean {
    return this.local !== null || this.leaving > 0;
  }

  get isEmpty(): boolean {
    return !this.hasOwn && this.places.length === 0;
  }

  /** True if another shard has a member whose client is connected. */
  get hasOnlineOnOtherShards(): boolean {
    for (const place of this.places) if (place.online > 0) return true;
    return false;
  }

  /** Returns true if this other shard has a member whose client is connected. */
  hasOnlineAt(shard: number): boolean {
    for (const place of this.places) if (place.shard === shard) return place.online > 0;
    return false;
  }

  /** Connected members on all shards. */
  get onlineCount(): number {
    let count = this.#ownCount();
    for (const place of this.places) count += place.online;
    return count;
  }

  /** Members on other shards, or on their way there. */
  get remoteCount(): number {
    return this.places.reduce((count, { online, offline }) => count + online + offline, this.leaving);
  }

  /** Members on all shards. */
  get size(): number {
    return (this.local?.size ?? 0) + this.remoteCount;
  }

  /** The part of {@link size} with a QoS 0 subscription. */
  get qos0Count(): number {
    return this.places.reduce((count, { qos0Count = 0 }) => count + qos0Count, this.local?.qos0Count ?? 0);
  }

  /** The shard that queues messages while no member is connected: a shard with a backlog, or the first with members. */
  get home(): number {
    for (const { shard, state } of this.backlogs) if (state !== "empty") return shard;
    const first = this.places[0]?.shard ?? this.#own.shard;
    return this.local === null ? first : Math.min(first, this.#own.shard);
  }

  /** The local membership that this shard announces to other shards. */
  get members(): GroupMembers {
    return {
      group: this.id,
      online: this.local?.onlineCount ?? 0,
      offline: (this.local?.offlineCount ?? 0) + this.leaving,
      qos0Count: this.local?.qos0Count ?? 0,
      since: this.#since,
    };
  }

  /** A member on this shard was added or removed, connected or disconnected. */
  ownChanged(): void {
    if ((this.local?.onlineCount ?? 0) === 0) this.#since = 0;
    else if (this.#since === 0) this.#since = this.#own.tick();
    this.#own.onChanged(this);
  }

  /** Another shard has announced its members. Returns true if it got its first members or lost its last. */
  place(shard: number, members: GroupMembers | null): boolean {
    const rest = this.places.filter((place) => place.shard !== shard);
    const had = rest.length < this.places.length;
    const has = members !== null && members.online + members.offline > 0;
    if (has) rest.push({ shard, ...members });
    this.places = rest.toSorted((left, right) => left.shard - right.shard);
    return had !== has;
  }

  /** A shard has crashed and will be replaced: its members count as offline. */
  pause(shard: number): void {
    this.places = this.places.map((place) => {
      if (place.shard !== shard) return place;
      return { ...place, online: 0, offline: place.online + place.offline, since: 0 };
    });
  }

  /** The number that another shard has given to the group; -1 if it has neither members nor a backlog. */
  idAt(shard: number): number {
    for (const place of this.places) if (place.shard === shard) return place.group;
    for (const backlog of this.backlogs) if (backlog.shard === shard) return backlog.group;
    return -1;
  }

  /** Chooses the shard and member that get a message; null if only the `tried` shards have connected members. */
  choose(choice: SharedChoice, message: SharedMessage, tried: readonly number[]): CrossShardChoice | null {
    const total = this.#total(tried);
    if (total === 0) return null;
    if (choice.strategy === "sticky") return this.#oldest(tried);
    const chosen = this.#at(tried, this.#start(choice, message) % total);
    // Loads are not announced. The list of members determines the shard, which then chooses its least loaded member.
    if (choice.strategy === "least_inflight") chosen.position = -1;
    return chosen;
  }

  #start(choice: SharedChoice, message: SharedMessage): number {
    switch (choice.strategy) {
      case "HashClientId":
        return hashText(message.publisherId);
      case "HashTopicName":
        return hashText(message.topic.name);
      case "Random":
        return choice.random.below(0x1_0000_0000);
      default:
        return this.#cursor++;
    }
  }

  #total(tried: readonly number[]): number {
    let total = tried.includes(this.#own.shard) ? 0 : this.#ownCount();
    for (const place of this.places) if (!tried.includes(place.shard)) total += place.online;
    return total;
  }

  #ownCount(): number {
    return this.local?.onlineCount ?? 0;
  }

  /** The member at `position` in the list. */
  #at(tried: readonly number[], position: number): CrossShardChoice {
    const chosen = this.#choice;
    const own = this.#own.shard;
    let left = position;
    let ownIsNext = !tried.includes(own);
    for (const place of this.places) {
      if (ownIsNext && own < place.shard) {
        ownIsNext = false;
        const count = this.#ownCount();
        if (left < count) return take(chosen, own, left);
        left -= count;
      }
      if (tried.includes(place.shard)) continue;
      if (left < place.online) return take(chosen, place.shard, left);
      left -= place.online;
    }
    return take(chosen, own, left);
  }

  /** For `sticky`: the shard that has had a member for the longest time, so that all shards choose the same one. */
  #oldest(tried: readonly number[]): CrossShardChoice {
    let shard = tried.includes(this.#own.shard) || this.#ownCount() === 0 ? -1 : this.#own.shard;
    let since = shard < 0 ? Infinity : this.#since;
    for (const place of this.places) {
      if (place.online === 0 || tried.includes(place.shard)) continue;
      if (place.since > since || (place.since === since && place.shard > shard)) continue;
      shard = place.shard;
      since = place.since;
    }
    return take(this.#choice, shard, -1);
  }
}

function take(chosen: CrossShardChoice, shard: number, position: number): CrossShardChoice {
  chosen.shard = shard;
  chosen.position = position;
  return chosen;
}
