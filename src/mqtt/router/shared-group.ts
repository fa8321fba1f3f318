import type { Random } from "../../foundation/base/mod.ts";
import type { Qos, TopicName } from "../../foundation/protocol/mod.ts";
import type { CrossShardGroup } from "./cross-shard-group.ts";
import { GroupName } from "./group-name.ts";
import { Readiness, type Subscription } from "./subscription.ts";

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
export class SharedGroup extends GroupName {
  /** The same group over all shards; null if there is only one shard. */
  crossShard: CrossShardGroup | null = null;
  readonly #online: Subscription[] = [];
  readonly #offline: Subscription[] = [];
  /** The members with a QoS 0 subscription. Their QoS changes only between {@link remove} and {@link add}. */
  qos0Count = 0;
  #onlineAtQos0 = 0;
  #cursor = 0;
  #sticky: Subscription | null = null;
  /** Offline members whose sessions may still hold messages of the group; null if there are none. */
  #departed: Set<Subscription> | null = null;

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

  /** True if a connected member on this shard has a QoS 1 or 2 subscription. */
  get hasOnlineWithAcks(): boolean {
    return this.#online.length > this.#onlineAtQos0;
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
    this.#countQos(member, 1);
    if (list === this.#offline) (this.#departed ??= new Set()).add(member);
  }

  #remove(member: Subscription): void {
    if (this.#sticky === member) this.#sticky = null;
    this.#countQos(member, -1);
    if (!takeOut(this.#online, member)) takeOut(this.#offline, member);
    member.index = -1;
    if (this.#departed?.delete(member) === true && this.#departed.size === 0) this.#departed = null;
  }

  #countQos(member: Subscription, change: 1 | -1): void {
    if (member.qos > 0 || member.index < 0) return;
    this.qos0Count += change;
    if (this.#online[member.index] === member) this.#onlineAtQos0 += change;
  }

  /** True if {@link takeDeparted} would return a member. */
  get hasDeparted(): boolean {
    return this.#departed !== null;
  }

  /** Returns the members that have gone offline since the last call. */
  takeDeparted(): Iterable<Subscription> {
    const departed = this.#departed ?? [];
    this.#departed = null;
    return departed;
  }

  /** The number of messages that the connected members on this shard can send now. */
  get room(): number {
    let room = 0;
    for (const { subscriber } of this.#online) room += subscriber.sharedRoom ?? 1;
    return room;
  }

  /**
   * Like {@link choose}, but ignores the strategy and does not change its state.
   * @param exceptClientId the client whose membership does not count
   */
  find(message: SharedMessage, worst: Readiness, exceptClientId?: string): Subscription | null {
    for (const member of this.#online) {
      if (member.subscriber.clientId === exceptClientId) continue;
      if (mayReceive(member, message) && readinessOf(member, message) <= worst) return member;
    }
    return null;
  }

  /** Returns true if the message may be queued for an offline member on this shard. */
  hasOfflineFor({ queuesQos0 = false }: SharedChoice, message: SharedMessage): boolean {
    return this.#offline.some(
      (member) => (queuesQos0 || (member.qos > 0 && message.qos > 0)) && mayReceive(member, message),
    );
  }

  /** Returns true if a connected member has room, but cannot receive this message. */
  isBlockedBy(message: SharedMessage): boolean {
    return this.#online.some((member) => member.subscriber.sharedRoom !== 0 && !canReceive(member, message));
  }

  /** Returns a hash of the set of connected members that can receive the message. */
  audienceOf(message: SharedMessage): number {
    let hash = 0;
    for (const member of this.#online) if (canReceive(member, message)) hash += hashText(member.subscriber.clientId);
    return hash;
  }

  /**
   * Chooses the connected member that gets a message: the first member that is good enough for the strategy, or else
   * the least loaded of the best members. Returns null if no member with permission has at least the `worst` readiness.
   * @param position index of the first member to try; -1 lets the strategy decide
   * @param qosMin excludes the members whose subscription has a lower QoS
   */
  choose(
    choice: SharedChoice,
    publication: SharedMessage,
    position: number,
    worst: Readiness,
    qosMin: Qos = 0,
  ): Subscription | null {
    const members = this.#online;
    if (members.length === 0) return null;
    const start = (position < 0 ? this.#startAt(members, choice, publication) : position) % members.length;
    const enough = hasAffinity(choice.strategy) ? Readiness.busy : Readiness.ready;
    let best: Subscription | null = null;
    let bestReadiness = worst;
    for (let step = 0; step < members.length; step++) {
      const member = members[(start + step) % members.length] as Subscription;
      const { subscriber } = member;
      const readiness = readinessOf(member, publication);
      if (readiness > bestReadiness || member.qos < qosMin) continue;
      if (best !== null && readiness === bestReadiness && subscriber.load >= best.subscriber.load) continue;
      if (!mayReceive(member, publication)) continue;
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

function readinessOf(member: Subscription, message: SharedMessage): Readiness {
  return member.subscriber.readinessFor?.(message, member) ?? Readiness.ready;
}

function mayReceive({ subscriber }: Subscription, message: SharedMessage): boolean {
  return subscriber.mayReceive(message.publishedTopic ?? message.topic.name);
}

function canReceive(member: Subscription, message: SharedMessage): boolean {
  return mayReceive(member, message) && readinessOf(member, message) !== Readiness.unable;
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
