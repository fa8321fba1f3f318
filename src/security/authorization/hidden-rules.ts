// Finds the rules that earlier rules hide. A rule is split into cases: one action, and one value of each condition. A
// case is evaluated for a client that has only the named attributes, so a rule that applies to that client applies to
// every client of the case.
import { earlier as firstOf } from "./decide.ts";
import { Action, bindRule, type BoundRule, inOrder, type Rule } from "./rule.ts";
import type { RuleSet } from "./rule-set.ts";
import { concerns, type Conditions, type Subject } from "./subject.ts";
import type { TopicPattern } from "./topic-pattern.ts";

/** A rule for whose clients, actions and topics an earlier rule always decides. */
export interface HiddenRule {
  readonly line: number;
  readonly text: string;
  /** The first rule that decides instead, preferably with the opposite effect. */
  readonly hiddenBy: { readonly line: number; readonly text: string };
  /** True if the earlier rules make the same decisions. */
  readonly isRedundant: boolean;
  /** The line above which the rule takes effect; null if moving the rule changes nothing. */
  readonly before: number | null;
}

/** The result of {@link findHiddenRules}. */
export interface HiddenRules {
  /** By line number. */
  readonly items: readonly HiddenRule[];
  /** True if the search has stopped at a limit. */
  readonly incomplete: boolean;
}

/** Stands for any name. No topic filter contains U+0000. */
const any = "\0";

const itemsMax = 100;

/** Bounds the search to a few seconds, because a file can have a million rules. Testing a condition costs 1. */
const workMax = 40_000_000;
const parseWork = 40;

/** Searches from the last rule to the first, because new rules are appended. @param count only the first rules */
export function findHiddenRules(rules: RuleSet, count: number = rules.size): HiddenRules {
  const search = new Search(rules);
  const items: HiddenRule[] = [];
  let index = Math.min(count, rules.size);
  while (index > 0 && items.length < itemsMax && !search.isExhausted) {
    const hidden = search.check(rules.ruleAt(--index));
    if (hidden !== null) items.unshift(hidden);
  }
  return { items, incomplete: index > 0 || search.isExhausted };
}

/** One action of a rule, for one kind of client. */
interface Case {
  readonly own: BoundRule;
  readonly action: number;
  /** The earlier rules that apply to every client of the case, in order, without the shared rules. */
  readonly earlier: readonly BoundRule[];
}

class Search {
  readonly #rules: RuleSet;
  #work = 0;

  constructor(rules: RuleSet) {
    this.#rules = rules;
  }

  get isExhausted(): boolean {
    return this.#work > workMax;
  }

  check(rule: Rule): HiddenRule | null {
    const deciding = new Set<Rule>();
    for (const each of this.#casesOf(rule)) {
      const covering = this.#covering(each);
      if (covering === null) return null;
      deciding.add(covering);
      // A denial must hold for all of its topics. A permission must not be moved above its exceptions.
      const exception = rule.effect === "deny" ? this.#firstPermission(each, covering) : null;
      if (exception !== null) deciding.add(exception);
    }
    const all = [...deciding].toSorted(inOrder);
    const opposed = all.filter(({ effect }) => effect !== rule.effect);
    // The order of lines matters only within a rank: not for `forbid`, and not in mosquitto's format.
    const movable = opposed.find(({ rank }) => rank === rule.rank);
    const first = movable ?? opposed[0] ?? all[0];
    if (first === undefined || this.isExhausted) return null;
    const { line, text } = rule;
    const hiddenBy = { line: first.line, text: first.text };
    return { line, text, hiddenBy, isRedundant: opposed.length === 0, before: movable?.line ?? null };
  }

  *#casesOf(rule: Rule): Generator<Case> {
    // The implied permission to receive is useless without the subscription.
    const isImplied = rule.effect === "allow" && (rule.actions & Action.subscribe) !== 0;
    const actions = isImplied ? rule.actions & ~Action.receive : rule.actions;
    for (const subject of subjectsOf(rule.who)) {
      this.#work += parseWork;
      if (this.isExhausted) return;
      const own = bindRule(rule, subject);
      if (own === null) continue;
      const earlier = this.#rules.bind(subject, (other) => {
        this.#work += other.who.users === null && other.who.addresses === null ? 1 : parseWork;
        return inOrder(other, rule) < 0 && appliesToAll(other.who, rule.who, subject);
      });
      this.#work += earlier.length * 10;
      for (const action of Object.values(Action)) if ((actions & action) !== 0) yield { own, action, earlier };
    }
  }

  /** Returns the first earlier rule that matches all topics of the case, or null. */
  #covering({ own, action, earlier }: Case): Rule | null {
    const matches = ({ rule, pattern }: BoundRule): boolean => {
      this.#work++;
      return (rule.actions & action) !== 0 && inOrder(rule, own.rule) < 0 && covers(pattern, own.pattern);
    };
    const topic = own.pattern?.levels.map((level) => level ?? any).join("/") ?? "";
    return firstOf(earlier.find(matches) ?? null, this.#rules.shared?.first(topic, matches) ?? null)?.rule ?? null;
  }

  /** Returns the first rule above `covering` that allows some topic of the case, or null. */
  #firstPermission({ own, action, earlier }: Case, covering: Rule): Rule | null {
    const shared = this.#rules.shared?.rules ?? [];
    this.#work += shared.length;
    const allows = ({ rule, pattern }: BoundRule): boolean =>
      rule.effect === "allow" &&
      (rule.actions & action) !== 0 &&
      inOrder(rule, covering) < 0 &&
      overlaps(pattern, own.pattern);
    return firstOf(earlier.find(allows) ?? null, shared.find(allows) ?? null)?.rule ?? null;
  }
}

/** Yields a client for each combination of the conditions' values, apart from addresses. */
function* subjectsOf(who: Conditions): Generator<Subject> {
  for (const userName of who.users ?? [who.anonymous ? null : `${any}u`]) {
    for (const client of who.clients ?? ["*"]) {
      const clientId = client.replace(/\*$/, who.wildcardInName ? `${any}+` : `${any}c`);
      for (const place of placesOf(who)) yield { userName, clientId, address: "", ...place };
    }
  }
}

function* placesOf(who: Conditions): Generator<Pick<Subject, "groups" | "listener" | "tenant">> {
  for (const group of who.groups ?? [any]) {
    for (const listener of who.listeners ?? [any]) {
      for (const tenant of who.tenants ?? [undefined]) yield { groups: [group], listener, tenant };
    }
  }
}

function appliesToAll(outer: Conditions, { addresses }: Conditions, subject: Subject): boolean {
  if (outer.addresses === null) return concerns(outer, subject);
  return addresses !== null && concerns({ ...outer, addresses: null }, subject) && outer.addresses.covers(addresses);
}

/** True if `outer` matches every topic of `inner`. `$` topics count only if `inner` names them. Null: any topic. */
function covers(outer: TopicPattern | null, inner: TopicPattern | null): boolean {
  if (outer === null || inner === null) return outer === null;
  const surplus = inner.levels.length - outer.levels.length;
  if (skipsDollar(outer, inner) || (outer.open ? surplus < 0 : surplus !== 0 || inner.open)) return false;
  return outer.levels.every((level, index) => level === null || level === inner.levels[index]);
}

/** True if the patterns can match a common topic for some client. */
function overlaps(outer: TopicPattern | null, inner: TopicPattern | null): boolean {
  if (outer === null || inner === null) return true;
  const surplus = inner.levels.length - outer.levels.length;
  if (skipsDollar(outer, inner) || (surplus > 0 && !outer.open) || (surplus < 0 && !inner.open)) return false;
  return outer.levels.every((level, index) => {
    const other = inner.levels[index] ?? null;
    return level === null || other === null || level === other || level.includes(any) || other.includes(any);
  });
}

/** [MQTT-4.7.2-1] */
function skipsDollar(outer: TopicPattern, inner: TopicPattern): boolean {
  return !outer.dollarToo && (outer.levels[0] ?? null) === null && inner.levels[0]?.startsWith("$") === true;
}
