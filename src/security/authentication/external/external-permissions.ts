// The permissions of a client whose access rights are kept in a database or service.

import type { Clock } from "../../../foundation/base/mod.ts";
import type { FilterTarget, TopicName } from "../../../foundation/protocol/mod.ts";
import type { AclAction } from "../authentication-result.ts";
import {
  type AccessQuestion,
  allowed,
  type Decision,
  type ExternalAccess,
  type Permissions,
  type ReceiveGate,
} from "../authorizer.ts";
import { type Expiring, ExpiringCache } from "./expiring-cache.ts";

/** The numbers that mosquitto and its plugins use for the actions. */
export const accessNumbers: Readonly<Record<AclAction, number>> = { receive: 1, publish: 2, subscribe: 4 };

/** The decision of a database or service. */
export interface RightsAnswer extends Expiring {
  readonly isAllowed: boolean;
  /** True if a denial may only mean that the service has rejected the request. */
  readonly isUnconfirmed?: boolean;
}

/** The access rights of one client. */
export interface RightsSource {
  /** Returns the decision if it needs no lookup. */
  cached(action: AclAction, topic: string): RightsAnswer | null;
  /** Resolves to null if the lookup fails. Never rejects. */
  lookUp(action: AclAction, topic: string): Promise<RightsAnswer | null>;
}

interface CachedDecision extends Expiring {
  readonly decision: Decision;
}

interface HeldMessage {
  readonly topic: TopicName;
  readonly bytes: number;
  readonly release: (decision: Decision) => void;
}

const denied: Decision = { allowed: false, reason: "the access rights of the user do not include this topic" };
const unconfirmed: Decision = { ...denied, isUnconfirmed: true };
/** The decision while the database or service fails. */
export const unavailable: Decision = {
  allowed: false,
  reason: "the access rights cannot be checked now",
  isTemporary: true,
};

/** Decisions that are cached for each client and action. */
const decisionsMax = 256;
/** Concurrent lookups for one client. */
const lookupsMax = 16;
/** Time until a failed lookup is repeated. */
const retryMilliseconds = 1000;
/** Limit for the QoS 0 messages that wait for a decision, for each client. */
const heldBytesMax = 8 * 1024 * 1024;

/** Implements {@link ExternalAccess}. A class, so that copying an identity to another thread omits its state. */
export class ClientAccess implements ExternalAccess {
  readonly #source: RightsSource;
  readonly #clock: Clock;
  /** The results of {@link prepare}, which the source may be configured not to cache. */
  #prepared: WeakMap<AccessQuestion, RightsAnswer | null> | null = null;

  constructor(source: RightsSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  extend(configured: Permissions): Permissions {
    return new ExternalPermissions(this.#source, configured, this.#clock);
  }

  async prepare(question: AccessQuestion): Promise<void> {
    if (question.action === "connect") return;
    const topic = question.action === "subscribe" ? textOf(question.target) : question.topic;
    const answer = this.#source.cached(question.action, topic) ?? (await this.#source.lookUp(question.action, topic));
    (this.#prepared ??= new WeakMap()).set(question, answer);
  }

  explain(question: Parameters<ExternalAccess["explain"]>[0]): ReturnType<ExternalAccess["explain"]> {
    const topic = question.action === "subscribe" ? textOf(question.target) : question.topic;
    const answer = this.#prepared?.get(question) ?? this.#source.cached(question.action, topic);
    if (answer === null) return { allowed: false, explanation: "the authenticator decides, and cannot be reached" };
    return { allowed: answer.isAllowed, explanation: `the authenticator ${answer.isAllowed ? "allows" : "denies"} it` };
  }
}

/** As in mosquitto, a shared subscription is checked together with its `$share/NAME/` prefix. */
function textOf({ filter, shareName }: FilterTarget): string {
  return shareName === null ? filter : `$share/${shareName}/${filter}`;
}

class ExternalPermissions implements Permissions, ReceiveGate {
  readonly receiveGate: ReceiveGate = this;
  readonly isExternal = true;
  readonly #source: RightsSource;
  readonly #configured: Permissions;
  readonly #clock: Clock;
  readonly #decisions: Partial<Record<AclAction, ExpiringCache<CachedDecision>>> = {};
  /** Topics whose receive right is being looked up. */
  readonly #lookups = new Set<string>();
  /** The lookups for subscriptions run one after another: one packet can contain thousands of filters. */
  #subscriptions: Promise<unknown> = Promise.resolve();
  #hasSubscriptionFailed = false;
  readonly #held = new Set<HeldMessage>();
  #heldBytes = 0;
  #sender: { pumpLater(): void } | null = null;
  #isRetryScheduled = false;

  constructor(source: RightsSource, configured: Permissions, clock: Clock) {
    this.#source = source;
    this.#configured = configured;
    this.#clock = clock;
  }

  mayConnect(): Decision | Promise<Decision> {
    return this.#configured.mayConnect();
  }

  mayPublish(topic: TopicName): Decision | Promise<Decision> {
    if (this.#configured.mayPublish(topic) === allowed) return allowed;
    return this.#known("publish", topic) ?? this.#lookUp("publish", topic);
  }

  maySubscribe(target: FilterTarget): Decision | Promise<Decision> {
    if (this.#configured.maySubscribe(target) === allowed) return allowed;
    const filter = textOf(target);
    const known = this.#known("subscribe", filter);
    if (known !== null) return known;
    const decision = this.#subscriptions.then(() => this.#lookUpSubscription(filter));
    this.#subscriptions = decision;
    return decision;
  }

  hides(topic: TopicName): boolean {
    return this.#configured.hides?.(topic) === true;
  }

  mayReceive(topic: TopicName): boolean {
    return this.#configured.mayReceive(topic) || this.#known("receive", topic) !== denied;
  }

  decide(topic: TopicName, sender: { pumpLater(): void }): boolean | null {
    const decision = this.#receiveDecision(topic);
    if (decision !== null && decision !== unavailable) return decision.allowed;
    this.#sender = sender;
    if (decision === unavailable) this.#scheduleRetry();
    return null;
  }

  decideInOrder(topic: TopicName): boolean | null {
    const decision = this.#receiveDecision(topic);
    return decision === null || this.#held.size > 0 ? null : decision.allowed;
  }

  hold(topic: TopicName, bytes: number, release: HeldMessage["release"]): boolean {
    if (this.#heldBytes >= heldBytesMax) return false;
    this.#heldBytes += bytes;
    this.#held.add({ topic, bytes, release });
    return true;
  }

  /** A failure disconnects the client, so the remaining filters need not wait for their own timeouts. */
  async #lookUpSubscription(filter: string): Promise<Decision> {
    if (this.#hasSubscriptionFailed) return unavailable;
    const decision = this.#known("subscribe", filter) ?? (await this.#lookUp("subscribe", filter));
    this.#hasSubscriptionFailed = decision === unavailable;
    return decision;
  }

  /** Returns null if a lookup is running, after which {@link #resume} is called. */
  #receiveDecision(topic: TopicName): Decision | null {
    if (this.#configured.mayReceive(topic)) return allowed;
    const known = this.#known("receive", topic);
    if (known !== null || this.#lookups.has(topic) || this.#lookups.size >= lookupsMax) return known;
    this.#lookups.add(topic);
    void this.#lookUpReceive(topic);
    return null;
  }

  async #lookUpReceive(topic: TopicName): Promise<void> {
    await this.#lookUp("receive", topic);
    this.#lookups.delete(topic);
    this.#resume();
  }

  #resume(): void {
    for (const message of this.#held) {
      const decision = this.#receiveDecision(message.topic);
      if (decision === null) break;
      this.#held.delete(message);
      this.#heldBytes -= message.bytes;
      message.release(decision);
    }
    this.#sender?.pumpLater();
    this.#sender = null;
  }

  #scheduleRetry(): void {
    if (this.#isRetryScheduled) return;
    this.#isRetryScheduled = true;
    this.#clock.after(retryMilliseconds, () => {
      this.#isRetryScheduled = false;
      this.#resume();
    });
  }

  #known(action: AclAction, topic: string): Decision | null {
    const cached = this.#decisions[action]?.get(topic) ?? null;
    if (cached !== null) return cached.decision;
    const answer = this.#source.cached(action, topic);
    return answer === null ? null : this.#remember(action, topic, answer);
  }

  async #lookUp(action: AclAction, topic: string): Promise<Decision> {
    return this.#remember(action, topic, await this.#source.lookUp(action, topic));
  }

  #remember(action: AclAction, topic: string, answer: RightsAnswer | null): Decision {
    const entry =
      answer === null
        ? { decision: unavailable, end: this.#clock.now() + retryMilliseconds }
        : {
            decision: answer.isAllowed ? allowed : answer.isUnconfirmed === true ? unconfirmed : denied,
            end: answer.end,
          };
    (this.#decisions[action] ??= new ExpiringCache(decisionsMax, this.#clock)).set(topic, entry);
    return entry.decision;
  }
}
