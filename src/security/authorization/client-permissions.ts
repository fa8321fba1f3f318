import { allowed, type Decision, type Permissions } from "../authentication/mod.ts";
import type { FilterTarget, TopicName } from "../../foundation/protocol/mod.ts";
import { ClientRules, type Fallback, type Judgement } from "./client-rules.ts";
import { asksForDiscard, denyingRuleOf } from "./denial.ts";
import { Action, type BoundRule, forbidRank, withOwnRules } from "./rule.ts";
import type { RuleSet } from "./rule-set.ts";
import type { Subject } from "./subject.ts";

/** The current rules and default, which a reload replaces. */
export interface RuleSource {
  readonly rules: RuleSet;
  readonly fallback: Fallback;
  /** The file of the rules. */
  readonly path: string | null;
}

/** A client and the rules from its credentials, which are evaluated first. */
export interface BoundClient {
  readonly subject: Subject;
  readonly own: readonly BoundRule[];
}

/** Size of the per-client decision cache, in topics. */
const cachedTopicsMax = 64;
/** Maximum length of a cached topic, so that 64 KB names cannot fill memory. */
const topicCharactersMax = 256;

const publishKnown = 1;
const publishAllowed = 2;
const receiveKnown = 4;
const receiveAllowed = 8;
const hiddenKnown = 16;
const hidden = 32;
const forbiddenKnown = 64;
const forbidden = 128;

const deniedConnect: Decision = { allowed: false, reason: "the access rules do not allow this client to connect" };
const deniedPublish = { allowed: false, reason: "the access rules do not allow publishing to this topic" } as const;
const deniedSubscribe = { allowed: false, reason: "the access rules do not allow subscribing to this filter" } as const;

/** Evaluates the rules for one client. Topic decisions are cached until the rules change. */
export class ClientPermissions implements Permissions {
  readonly #source: RuleSource;
  readonly #client: BoundClient;
  /** The set that `#rules` were taken from. */
  #set: RuleSet | null = null;
  #rules: ClientRules;
  #cache: Map<TopicName, number> | null = null;

  constructor(source: RuleSource, client: BoundClient) {
    this.#source = source;
    this.#client = client;
    this.#rules = new ClientRules([], null, source.fallback);
  }

  mayConnect(): Decision {
    return this.#current().connect().allowed ? allowed : deniedConnect;
  }

  mayPublish(topic: TopicName): Decision {
    if (this.#decideCached(topic, publishKnown, publishAllowed)) return allowed;
    const { rule: bound } = this.#rules.publish(topic);
    if (bound === null) return deniedPublish;
    return { ...deniedPublish, isIntended: asksForDiscard(bound), rule: denyingRuleOf(bound.rule, this.#source.path) };
  }

  forbids(topic: TopicName): boolean {
    return this.#decideCached(topic, forbiddenKnown, forbidden);
  }

  maySubscribe(target: FilterTarget): Decision {
    return subscribeDecisionOf(this.#current().subscribe(target), this.#source.path);
  }

  mayKeep(target: FilterTarget): Decision {
    // The default, and a rule that also denies receiving, withhold the messages until the right returns.
    const { rule: bound } = this.#current().subscribe(target);
    return bound === null || (bound.rule.actions & Action.receive) !== 0 ? allowed : this.maySubscribe(target);
  }

  mayReceive(topic: TopicName): boolean {
    return this.#decideCached(topic, receiveKnown, receiveAllowed);
  }

  hides(topic: TopicName): boolean {
    return this.#decideCached(topic, hiddenKnown, hidden);
  }

  #decideCached(topic: TopicName, known: number, allows: number): boolean {
    const rules = this.#current();
    // A managed access file starts empty, and must cost neither a lookup per message nor a cache per client.
    if (rules.isEmpty) return known !== hiddenKnown && known !== forbiddenKnown && this.#source.fallback === "allow";
    const bits = this.#cache?.get(topic) ?? 0;
    if ((bits & known) !== 0) return (bits & allows) !== 0;
    const isAllowed = evaluate(rules, topic, known);
    if (topic.length > topicCharactersMax) return isAllowed;
    const cache = (this.#cache ??= new Map());
    if (cache.size >= cachedTopicsMax) cache.clear();
    cache.set(topic, bits | known | (isAllowed ? allows : 0));
    return isAllowed;
  }

  #current(): ClientRules {
    const { rules } = this.#source;
    if (rules === this.#set) return this.#rules;
    const { subject, own } = this.#client;
    this.#set = rules;
    this.#rules = new ClientRules(withOwnRules(rules.bind(subject), own), rules.shared, this.#source.fallback);
    this.#cache = null;
    return this.#rules;
  }
}

/** Converts the judgement of a subscription. @param path the file of the rules */
export function subscribeDecisionOf({ allowed: isAllowed, rule: bound }: Judgement, path: string | null): Decision {
  if (isAllowed) return allowed;
  return bound === null ? deniedSubscribe : { ...deniedSubscribe, rule: denyingRuleOf(bound.rule, path) };
}

function evaluate(rules: ClientRules, topic: TopicName, question: number): boolean {
  if (question === hiddenKnown) return rules.hides(topic);
  if (question === forbiddenKnown) return rules.publish(topic).rule?.rule.rank === forbidRank;
  return (question === receiveKnown ? rules.receive(topic) : rules.publish(topic)).allowed;
}
