import type { Loop, Random } from "../../../foundation/base/mod.ts";
import {
  CrossShardGroup,
  type GroupName,
  type RemoteRoute,
  type Router,
  type SharedChoice,
  type SharedGroup,
  type Subscriber,
  type Subscription,
  type Topic,
  withoutNoLocal,
} from "../../router/mod.ts";
import type { Journal, Publication, RetainedStore } from "../../../storage/store/mod.ts";
import { isReservedTopic, isStateTopic, localName } from "../../../foundation/protocol/mod.ts";
import { Broadcasts } from "./broadcasts.ts";
import type { DurabilityLevels } from "../stored/durability-levels.ts";
import { OverflowPolicy } from "../limits/overflow-policy.ts";
import type { RemoteShards, GroupProgress } from "./remote-shards.ts";
import { dropMessage, dropRefused } from "./drop-message.ts";
import { FullQueues } from "../limits/full-queues.ts";
import { type ExpiryRule, limitExpiry } from "../expiry/message-expiry.ts";
import type { MessageTap } from "./message-tap.ts";
import type { Receiver } from "./receiver.ts";
import type { ShardServices } from "../session-context.ts";
import type { GroupDelivery } from "../groups/group-delivery.ts";
import { DropReason, type Statistics } from "../statistics.ts";
import { StoreAdmission, type WhenFull } from "../limits/store-admission.ts";
import { quotasOf, type Tenant } from "../limits/tenants.ts";
import { type PublishVerdict, PublishVerdicts, type RefusalCause } from "../limits/publish-verdicts.ts";

/** The result of publishing a message, which determines the reason code of its acknowledgement. */
export const PublishOutcome = {
  /** At least one subscription matched. */
  matched: 0,
  /** No subscription matched (MQTT 5.0 section 3.4.2.1: 0x10). */
  unmatched: 1,
  /** Rejected and not delivered: retaining the message would exceed a limit. */
  retainRefused: 2,
  /** Rejected and not delivered: the queue of a client that must not lose messages is full. */
  queueRefused: 4,
  /** Rejected and not delivered: the message is durable, and the store is failing or full. */
  storeRefused: 3,
} as const;

/** One of {@link PublishOutcome}'s values. */
export type PublishOutcome = (typeof PublishOutcome)[keyof typeof PublishOutcome];

/** Appends messages to streams and queues. The other methods are valid only after {@link wants} has returned true. */
export interface Appender {
  wants(topic: Topic): boolean;
  /** Returns why the publisher must be rejected, or null. */
  refusalOf(publication: Publication, topic: Topic): "store" | "workQueue" | null;
  /** @param mustTake true for a message that cannot be resent, which may exceed the limits of a lossless queue */
  append(publication: Publication, topic: Topic, mustTake: boolean): void;
}

/** The causes that a tenant has brought about itself. */
const tenantCauses: ReadonlySet<RefusalCause> = new Set(["session", "group", "workQueue", "flowQuota"]);

/** Dependencies of {@link Dispatcher}. */
export interface DispatcherDependencies extends Omit<ShardServices, "dispatcher" | "loop"> {
  readonly retained: RetainedStore;
  readonly random: Random;
  readonly levels: DurabilityLevels;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  readonly workLater: Loop["workLater"];
}

/** Delivers publications to the sessions that subscribe to them. */
export class Dispatcher {
  readonly #router: Router;
  readonly retained: RetainedStore;
  readonly #statistics: Statistics;
  readonly #dependencies: DispatcherDependencies;
  /** How shared groups choose a member. */
  readonly choice: SharedChoice;
  /** Null with a single shard. */
  #otherShards: RemoteShards | null = null;
  /** Null until the session registry exists. */
  groups: GroupDelivery | null = null;
  readonly #journal: Journal;
  /** Determines which topics are durable. */
  readonly levels: DurabilityLevels;
  readonly #expiryRules: readonly ExpiryRule[] | null;
  readonly storeAdmission: StoreAdmission;
  readonly verdicts: PublishVerdicts;
  readonly overflow: OverflowPolicy;
  readonly broadcasts: Broadcasts;
  /** Network clients and backlogs refuse by their overflow policy, and in-process clients by their own setting. */
  readonly fullSessions: FullQueues = new FullQueues();
  readonly fullFlows: FullQueues = new FullQueues();
  /** Null unless a trace is active. */
  tap: MessageTap | null = null;
  /** Null unless there is a stream or queue. */
  appender: Appender | null = null;
  /**
   * True if messages carry their publisher's user name, which only flows read. This does not depend on what the flows
   * use today: an edited flow also gets the messages and dead letters that were queued before the edit.
   */
  recordsUserNames = false;

  constructor(dependencies: DispatcherDependencies) {
    this.#router = dependencies.router;
    this.retained = dependencies.retained;
    this.#statistics = dependencies.statistics;
    this.#journal = dependencies.journal;
    this.storeAdmission = new StoreAdmission(dependencies, (group) => this.groups?.hasBacklog(group) === true);
    this.verdicts = new PublishVerdicts(dependencies, this);
    this.broadcasts = new Broadcasts({
      ...dependencies,
      deliver: (message, entry) => void this.#deliverOne(message, entry),
    });
    this.overflow = new OverflowPolicy(dependencies.settings);
    this.levels = dependencies.levels;
    this.#expiryRules = dependencies.settings.expiryRules ?? null;
    this.#dependencies = dependencies;
    const { sharedStrategy: strategy, queuesQos0 = false } = dependencies.settings;
    this.choice = { strategy, random: dependencies.random, queuesQos0 };
  }

  /** Enables delivery to other shards. */
  extend(otherShards: RemoteShards): void {
    this.#otherShards = otherShards;
  }

  /** Publishes a message synchronously, except for {@link broadcasts}. `topic` must be a topic table entry. */
  publish(publication: Publication, topic: Topic, whenFull: WhenFull = "refuse"): PublishOutcome {
    if (this.broadcasts.count > 0) this.broadcasts.finishBefore(publication, topic);
    const { tap } = this;
    if (tap !== null) return this.#publishTapped(publication, topic, whenFull, tap);
    return this.#publish(publication, topic, whenFull);
  }

  #publishTapped(publication: Publication, topic: Topic, whenFull: WhenFull, tap: MessageTap): PublishOutcome {
    let outcome: PublishOutcome | null = null;
    tap.published(publication);
    try {
      outcome = this.#publish(publication, topic, whenFull);
      return outcome;
    } finally {
      tap.routed(publication, outcome);
    }
  }

  #publish(publication: Publication, topic: Topic, whenFull: WhenFull): PublishOutcome {
    this.#statistics.messagesPublished++;
    this.#statistics.payloadBytesPublished += publication.payloadEnd - publication.payloadStart;
    publication.durable = this.levels.isDurable(topic);
    if (this.#expiryRules !== null) limitExpiry(this.#expiryRules, publication, topic, this.#dependencies.now());
    const mode = this.storeAdmission.modeOf(publication, whenFull);
    const verdict = this.verdicts.judge(publication, topic, mode);
    const isAccepted =
      verdict.kind === "accepted" ||
      (verdict.kind === "unstored" && publication === this.storeAdmission.unstored.publication);
    if (!isAccepted) {
      const refusal = this.#refuse(publication, verdict);
      // Every publisher learns that a QoS 1 or 2 message was not stored, if only by the missing acknowledgement.
      if (publication.qos > 0 || mode === "refuse") return refusal;
    }
    const outcome = this.#route(publication, topic, mode, publication.retain && isAccepted ? "retained" : "live");
    const { appender } = this;
    if (appender === null || outcome === PublishOutcome.retainRefused || !appender.wants(topic)) return outcome;
    appender.append(publication, topic, mode === "take");
    return PublishOutcome.matched;
  }

  #refuse(publication: Publication, verdict: PublishVerdict): PublishOutcome {
    const cause = verdict.kind === "refused" ? verdict.cause : "store";
    if (cause === "flowQuota") (this.#statistics.tenants.of(publication.topic.name) as Tenant).quotaRejections++;
    dropRefused(this.#dependencies, cause === "store" ? DropReason.storeRefused : DropReason.queueFull, publication);
    return cause === "store" ? PublishOutcome.storeRefused : PublishOutcome.queueRefused;
  }

  #route(publication: Publication, topic: Topic, whenFull: WhenFull, kind: "retained" | "live"): PublishOutcome {
    let retains = kind === "retained";
    if (retains && !this.#retain(publication, topic)) {
      // The broker's own statistics are no client's data, and their subscribers still get them.
      if (whenFull === "refuse" && !topic.isReserved) {
        dropRefused(this.#dependencies, DropReason.retainedLimit, publication);
        return PublishOutcome.retainRefused;
      }
      if (!topic.isReserved) this.#drop(DropReason.retainedLimit, publication);
      retains = false;
    }
    if (publication === this.storeAdmission.unstored.publication) publication.durable = false;
    const route = this.#router.route(topic);
    const { only } = topic;
    if (only !== null) {
      return this.#deliverOne(publication, only) ? PublishOutcome.matched : PublishOutcome.unmatched;
    }
    const { direct } = route;
    const isBroadcast = direct.length > this.broadcasts.above && this.#startsBroadcast(publication, direct);
    let matched = isBroadcast ? direct.length : this.#deliver(publication, direct);
    const shared = route.shared;
    for (let index = 0; index < shared.length; index++) {
      if ((this.groups as GroupDelivery).publishLocal(shared[index] as SharedGroup, publication)) matched++;
      this.storeAdmission.unstored.routedTo(shared[index] as SharedGroup);
    }
    if (route.remote !== null) matched += this.#forward(publication, route.remote, retains ? "retained" : "live");
    return matched > 0 ? PublishOutcome.matched : PublishOutcome.unmatched;
  }

  /**
   * A crash can leave a broadcast incomplete, so its publisher must be able to send it again. A handoff between shards
   * expects all deliveries within the publish call.
   */
  #startsBroadcast(publication: Publication, direct: readonly Subscription[]): boolean {
    const { log } = this.#journal;
    if (log === null || this.#otherShards !== null) return false;
    if (publication !== log.resendable && publication !== this.broadcasts.awaited) return false;
    return this.broadcasts.start(publication, direct);
  }

  /** Sets or deletes a retained message on all shards, without counting or delivering it. */
  retainOnly(publication: Publication, topic: Topic): void {
    publication.durable = this.levels.isDurable(topic);
    if (!this.#retain(publication, topic)) this.#drop(DropReason.retainedLimit, publication);
  }

  /** Queues a client event for the flows that want it. The event does not count as a published message. */
  publishEvent(event: Publication, topic: Topic): void {
    const route = this.#router.route(topic);
    if (this.verdicts.judge(event, topic, "take").kind !== "accepted") this.#drop(DropReason.storeRefused, event);
    else if (this.#otherShards?.forwardEvent(event, route) !== true) this.#deliver(event, route.direct);
  }

  /** Delivers a message from another shard to local subscribers. Its `durable` flag is already set. */
  deliverForwarded(publication: Publication, topic: Topic): void {
    this.#deliverUnlessExpired(publication, this.#router.route(topic).direct);
  }

  /** After a restart, delivers a message that was in transit between shards to its receivers on this shard. */
  deliverLate(publication: Publication, topic: Topic, isReceiver: (subscriber: Subscriber) => boolean): void {
    publication.durable = this.levels.isDurable(topic);
    this.deliverTo(publication, topic, isReceiver);
  }

  /** Like {@link deliverForwarded}, for some of the local subscribers. */
  deliverTo(publication: Publication, topic: Topic, isReceiver: (subscriber: Subscriber) => boolean): void {
    const receivers = this.#router.route(topic).direct.filter(({ subscriber }) => isReceiver(subscriber));
    this.#deliverUnlessExpired(publication, receivers);
  }

  /** [MQTT-3.3.2-5] A message can wait for the store between shards. An interval of 0 does not end there. */
  #deliverUnlessExpired(publication: Publication, direct: readonly Subscription[]): void {
    if (publication.messageExpiryInterval <= 0 || publication.secondsLeft(this.#dependencies.now()) > 0)
      return void this.#deliver(publication, direct);
    for (const { subscriber } of direct)
      dropMessage(this.#dependencies, DropReason.expired, subscriber.clientId, publication);
    return undefined;
  }

  /** After a restart, delivers a message that was in transit to a shared group to one member on this shard. */
  deliverLateShared(publication: Publication, name: GroupName): void {
    const group = this.#router.sharedGroup(name.filter, name.shareName);
    if (group === null) this.#deliverToDeserted(publication, name, "moved");
    else if (this.groups?.publishLocal(group, publication) !== true) this.#drop(DropReason.sessionEnded, publication);
  }

  /** Keeps a job whose group has lost its members while the job was in transit, if the group has a reservation. */
  #deliverToDeserted(publication: Publication, name: GroupName | null, kind: GroupProgress["kind"]): void {
    if (name === null || publication.qos === 0) this.#drop(DropReason.sessionEnded, publication);
    else if (kind === "moved") this.groups?.takeBack(name, publication, null);
    else this.groups?.takeLate(name, publication);
  }

  /** Delivers a message from another shard to a shared group. `group` is only a name if it has no members. */
  deliverHandedOn(publication: Publication, group: GroupName | null, progress: GroupProgress): void {
    if (group instanceof CrossShardGroup && !group.isEmpty) this.groups?.take(group, publication, progress);
    else this.#deliverToDeserted(publication, group, progress.kind);
  }

  /** Returns the number of receivers. */
  #deliver(publication: Publication, direct: readonly Subscription[]): number {
    let matched = 0;
    this.#router.effort += direct.length;
    for (let index = 0; index < direct.length; index++) {
      if (this.#deliverOne(publication, direct[index] as Subscription)) matched++;
    }
    return matched;
  }

  /** Returns false if No Local excludes the subscriber because it is the publisher [MQTT-3.8.3-3]. */
  #deliverOne(publication: Publication, subscription: Subscription): boolean {
    let entry: Subscription | null = subscription;
    if (entry.noLocal && entry.subscriber.clientId === publication.publisherId) entry = withoutNoLocal(entry);
    if (entry === null) return false;
    // [MQTT-3.3.1-12] [MQTT-3.3.1-13]
    (entry.subscriber as Receiver).deliver(publication, entry, publication.retain && entry.retainAsPublished);
    return true;
  }

  /** Returns the number of shards and groups that receive the message, as far as this shard knows. */
  #forward(publication: Publication, remote: RemoteRoute, kind: "retained" | "live"): number {
    const { shards, groups } = remote;
    let matched = shards.length;
    // A retained message has already been sent to all shards, which deliver it when they retain it.
    if (shards.length > 0 && kind === "live") (this.#otherShards as RemoteShards).forward(publication, remote);
    for (let index = 0; index < groups.length; index++) {
      const group = groups[index] as CrossShardGroup;
      if ((this.groups as GroupDelivery).publish(group, publication)) matched++;
    }
    return matched;
  }

  /** Returns true if a message was refused because of a quota, a session or a work queue of its own tenant. */
  isTenantLimit(outcome: PublishOutcome, publication: Publication, topic: Topic): boolean {
    const tenant = this.#statistics.tenants.of(topic.name);
    if (tenant === null) return false;
    if (outcome === PublishOutcome.retainRefused) return !this.#hasRetainedRoom(tenant, publication);
    const verdict = this.verdicts.judge(publication, topic, "refuse");
    return verdict.kind === "refused" && tenantCauses.has(verdict.cause);
  }

  /** Returns false if retaining the message would exceed a limit. */
  #retain(publication: Publication, topic: Topic): boolean {
    topic.wasRetained = true;
    const otherShards = this.#otherShards;
    const previous = otherShards === null ? null : this.retained.held(topic);
    if (publication.durable && !publication.isEmpty) this.storeAdmission.countGrowth(publication);
    // [MQTT-3.3.1-6] [MQTT-3.3.1-7]
    if (publication.isEmpty) {
      // An acknowledged deletion is always recorded, because an earlier deletion may not have been fsynced. Another
      // shard may also have stored a message that has not arrived here yet.
      const isRecorded = this.retained.delete(publication.topic.name) || publication.qos > 0 || otherShards !== null;
      if (isRecorded && publication.durable) this.#journal.log?.cleared(publication.topic.bytes, publication.qos);
    } else if (!this.#fitsRetainedQuota(publication) || this.retained.set(publication, topic) !== null) {
      return false;
    } else if (publication.durable) {
      this.#journal.log?.retained(publication);
    }
    otherShards?.retained(publication, topic, previous);
    return true;
  }

  #fitsRetainedQuota(publication: Publication): boolean {
    const tenant = this.#statistics.tenants.of(publication.topic.name);
    if (tenant === null || this.#hasRetainedRoom(tenant, publication)) return true;
    tenant.quotaRejections++;
    return false;
  }

  /** A message that is not larger than the message that it replaces always fits, even after a quota was lowered. */
  #hasRetainedRoom({ name }: Tenant, { topic, keptBytes }: Publication): boolean {
    if (isReservedTopic(localName(topic.name)) || isStateTopic(topic.name)) return true;
    const { retainedBytesMax, retainedMessagesMax } = quotasOf(this.#dependencies.settings, name);
    const old = this.retained.get(topic.name);
    const used = this.retained.tenants.get(name);
    if (old === null && (used?.messages ?? 0) >= retainedMessagesMax) return false;
    const more = keptBytes - (old?.storedBytes ?? 0);
    return more <= 0 || (used?.bytes ?? 0) + more <= retainedBytesMax;
  }

  #drop(reason: DropReason, publication: Publication): void {
    dropMessage(this.#dependencies, reason, null, publication);
  }
}
