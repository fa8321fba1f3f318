import type { Random } from "../base/mod.ts";
import type { Qos, TopicFilter, TopicName } from "../protocol/mod.ts";
import type { CrossShardGroup } from "./cross-shard-group.ts";
import { Readiness, type Subscriber, type Subscription } from "./subscription.ts";

/** How a shared group chooses the member that gets a message. The first three come from the Rust implementation. */
export type SharedStrategy = "Random" | "HashClientId" | "HashTopicName" | "round_robin" | "sticky" | "least_inflight";

/** The parts of a message on which the choice of a member can depend. */
export interface SharedMessage {
  readonly publisherId: string;
  readonly topic: { readonly name: TopicName };
  /** Set if a `deliver` hook has changed the topic for a member that left. Access rules apply to this topic. */
  readonly publishedTopic?: TopicName | null;
  readonly qos: Qos;
}

/** Whether a member's client is connected. */
export type MemberKind = "online" | "offline";

/** Where the search for a member starts, and which subscriber it skips. */
export interface MemberPick {
  /** Index of the first member to try; -1 lets the strategy decide. */
  readonly position: number;
  /** A subscriber that must not get the message. */
  readonly except: Subscriber | null;
  /** The worst acceptable readiness. Default: any. */
  readonly worst?: Readiness;
}

/** How to choose a member. */
export interface SharedChoice {
  readonly strategy: SharedStrategy;
  readonly random: Random;
  /** True if offline members can get QoS 0 messages. */
  readonly queuesQos0?: boolean;
}

/** Returns true for a strategy that keeps related messages with one member, unless that member would drop them. */
export function hasAffinity(strategy: SharedStrategy): boolean {
  return strategy === "HashClientId" || strategy === "HashTopicName" || strategy === "sticky";
}

/**
 * The members of a shared subscription (MQTT 5.0 section 4.8.2) on this shard. Connected and offline members are in
 * separate lists, so that choosing a connected one is O(1).
 */
export class SharedGroup {
  readonly shareName: string;
  readonly filter: TopicFilter;
  /** The same group over all shards; null if there is only one shard. */
  crossShard: CrossShardGroup | null = null;
  readonly #online: Subscription[] = [];
  readonly #offline: Subscription[] = [];
  #cursor = 0;
  #sticky: Subscription | null = null;

  constructor(shareName: string, filter: TopicFilter) {
    this.shareName = shareName;
    this.filter = filter;
  }

  get size(): number {
    return this.#online.length + this.#offline.length;
  }

  /** Members on this shard. */
  get members(): readonly Subscription[] {
    return [...this.#online, ...this.#offline];
  }

  /** Members on this shard whose client is connected. */
  get onlineCount(): number {
    return this.#online.length;
  }

  /** Members on this shard whose client is not connected. */
  get offlineCount(): number {
    return this.#offline.length;
  }

  /** True if at least one member is connected, on any shard. */
  get hasOnline(): boolean {
    return this.#online.length > 0 || (this.crossShard !== null && this.crossShard.hasOnlineOnOtherShards);
  }

  add(member: Subscription): void {
    this.#add(member);
    if (this.crossShard !== null) this.crossShard.ownChanged();
  }

  remove(member: Subscription): void {
    this.#remove(member);
    if (this.crossShard !== null) this.crossShard.ownChanged();
  }

  /** Has to be called when the member's client has connected or disconnected. */
  refresh(member: Subscription): void {
    this.#remove(member);
    this.add(member);
  }

  #add(member: Subscription): void {
    const list = member.subscriber.online ? this.#online : this.#offline;
    member.index = list.length;
    list.push(member);
  }

  #remove(member: Subscription): void {
    if (this.#sticky === member) this.#sticky = null;
    if (!takeOut(this.#online, member)) takeOut(this.#offline, member);
    member.index = -1;
  }

  /**
   * Chooses the member that gets a message; null if there is none apart from `except` and those without permission.
   * Connected members are preferred. A member that would drop the message is chosen only if all members would.
   */
  choose(choice: SharedChoice, publication: SharedMessage, except: Subscriber | null): Subscription | null {
    return (
      this.#chooseUpTo(Readiness.stalled, choice, publication, except) ??
      this.#chooseUpTo(Readiness.full, choice, publication, except)
    );
  }

  #chooseUpTo(
    worst: Readiness,
    choice: SharedChoice,
    publication: SharedMessage,
    except: Subscriber | null,
  ): Subscription | null {
    const online = this.#best(this.#online, choice, publication, -1, except, worst);
    if (online !== null || (publication.qos === 0 && choice.queuesQos0 !== true)) return online;
    return this.#best(this.#offline, choice, publication, -1, except, worst);
  }

  /** Chooses among connected or offline members only, optionally starting with a given one. */
  chooseAmong(
    kind: MemberKind,
    choice: SharedChoice,
    publication: SharedMessage,
    { position, except, worst = Readiness.full }: MemberPick,
  ): Subscription | null {
    return this.#best(kind === "online" ? this.#online : this.#offline, choice, publication, position, except, worst);
  }

  /** Returns the first member that is good enough for the strategy, or else the least loaded of the best members. */
  #best(
    members: readonly Subscription[],
    choice: SharedChoice,
    publication: SharedMessage,
    position: number,
    except: Subscriber | null,
    worst: Readiness,
  ): Subscription | null {
    if (members.length === 0) return null;
    const start = (position < 0 ? this.#startAt(members, choice, publication) : position) % members.length;
    const enough = hasAffinity(choice.strategy) ? Readiness.stalled : Readiness.ready;
    let best: Subscription | null = null;
    let bestReadiness = worst;
    for (let step = 0; step < members.length; step++) {
      const member = members[(start + step) % members.length] as Subscription;
      const { subscriber } = member;
      if (subscriber === except || (member.qos === 0 && !subscriber.online && choice.queuesQos0 !== true)) continue;
      const readiness = subscriber.readinessFor?.(publication, member) ?? Readiness.ready;
      if (readiness > bestReadiness) continue;
      if (best !== null && readiness === bestReadiness && subscriber.load >= best.subscriber.load) continue;
      if (!subscriber.mayReceive(publication.publishedTopic ?? publication.topic.name)) continue;
      best = member;
      bestReadiness = readiness;
      if (readiness <= enough) break;
    }
    if (best !== null && choice.strategy === "sticky") this.#sticky = best;
    return best;
  }

  #startAt(members: readonly Subscription[], choice: SharedChoice, publication: SharedMessage): number {
    switch (choice.strategy) {
      case "Random":
        return choice.random.below(members.length);
      case "HashClientId":
        return hashText(publication.publisherId);
      case "HashTopicName":
        return hashText(publication.topic.name);
      case "round_robin":
        return this.#cursor++;
      case "sticky":
        return this.#sticky !== null && members[this.#sticky.index] === this.#sticky ? this.#sticky.index : 0;
      case "least_inflight":
        return this.#leastLoaded(members);
    }
  }

  #leastLoaded(members: readonly Subscription[]): number {
    // Start at a different member each time, so that members with equal load take turns.
    const offset = this.#cursor++ % members.length;
    let best = offset;
    for (let step = 1; step < members.length; step++) {
      const index = (offset + step) % members.length;
      if ((members[index] as Subscription).subscriber.load < (members[best] as Subscription).subscriber.load)
        best = index;
    }
    return best;
  }
}

function takeOut(list: Subscription[], member: Subscription): boolean {
  if (list[member.index] !== member) return false;
  const last = list.pop() as Subscription;
  if (last !== member) {
    list[member.index] = last;
    last.index = member.index;
  }
  return true;
}

/** FNV-1a. The same text selects the same member as long as the group does not change. */
export function hashText(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash >>> 0;
}
