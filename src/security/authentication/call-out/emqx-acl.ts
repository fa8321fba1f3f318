// The field `acl` in the response of a service for EMQX.

import type { AclAction } from "../authentication-result.ts";
import { isRecord } from "../grants.ts";

/** The values of `${NAME}`. */
export type Placeholders = Readonly<Record<string, string>>;

/** A rule for one client and one topic filter. */
export interface EmqxRule {
  readonly kind: "allow" | "deny";
  readonly action: "publish" | "subscribe" | "all";
  /** Null: every topic. */
  readonly filter: string | null;
  /** True for `eq FILTER`, which matches only a subscription to that same filter. */
  readonly isLiteral: boolean;
}

const actions = new Map<unknown, EmqxRule["action"]>([
  ["publish", "publish"],
  ["pub", "publish"],
  ["subscribe", "subscribe"],
  ["sub", "subscribe"],
  ["all", "all"],
]);

/** Replaces each placeholder. */
export function fillIn(template: string, valueOf: (name: string) => string): string {
  return template.replaceAll(/\$\{([\w.-]+)\}/g, (_, name: string) => valueOf(name));
}

/**
 * Reads a list of rules, or the older object of allowed topics. Returns null if a rule is invalid. Permissions do not
 * depend on QoS or the retain flag, so a rule with such a condition always denies, and never allows.
 */
export function readEmqxAcl(acl: unknown, values: Placeholders): { list: EmqxRule[]; hasConditions: boolean } | null {
  const entries = isRecord(acl)
    ? Object.entries(acl).map(([action, topics]) => ({ permission: "allow", action, topics }))
    : (acl ?? []);
  if (!Array.isArray(entries) || !entries.every(isRecord)) return null;
  const result = { list: [] as EmqxRule[], hasConditions: false };
  for (const { permission: kind, action: name, topic, topics = [topic], ...conditions } of entries) {
    const action = actions.get(name);
    if ((kind !== "allow" && kind !== "deny") || action === undefined) return null;
    if (!Array.isArray(topics) || !topics.every((each) => typeof each === "string")) return null;
    const hasConditions = Object.entries(conditions).some(([key, value]) => isCondition(key, value));
    result.hasConditions ||= hasConditions;
    if (hasConditions && kind === "allow") continue;
    result.list.push(...topics.flatMap((text) => ruleFor({ kind, action }, text, values) ?? []));
  }
  if (isRecord(acl)) result.list.push({ kind: "deny", action: "all", filter: null, isLiteral: false });
  return result;
}

function isCondition(key: string, value: unknown): boolean {
  if (value === null) return false;
  if (key === "qos") return !["0", "1", "2"].every((qos) => JSON.stringify(value).includes(qos));
  return key === "retain" ? value !== "all" : /_re$|^(?:ipaddr|zone|listener)$/.test(key);
}

/** Returns null if the client's choice of a name would widen an allow rule. */
function ruleFor(rule: Pick<EmqxRule, "kind" | "action">, text: string, values: Placeholders): EmqxRule | null {
  if (text.startsWith("eq ")) return { ...rule, filter: text.slice(3), isLiteral: true };
  const used: string[] = [];
  const filter = fillIn(text, (name) => {
    used.push(values[name] ?? "");
    return values[name] ?? "";
  });
  return rule.kind === "allow" && used.some((value) => /^$|[/+#]/.test(value))
    ? null
    : { ...rule, filter, isLiteral: false };
}

/** Returns the effect of the first rule that matches a topic, or that covers a filter. */
export function decideByRules(
  rules: readonly EmqxRule[],
  action: AclAction,
  topic: string,
): EmqxRule["kind"] | undefined {
  return rules.find((rule) => {
    if (rule.action !== "all" && (rule.action === "publish") !== (action === "publish")) return false;
    if (rule.filter === null) return true;
    const isGrantedDelivery = action === "receive" && rule.kind === "allow";
    return rule.isLiteral && !isGrantedDelivery ? rule.filter === topic : covers(rule.filter, topic);
  })?.kind;
}

function covers(filter: string, topic: string): boolean {
  const [own, wanted] = [filter.split("/"), topic.split("/")];
  // [MQTT-4.7.2-1]
  if (topic.startsWith("$") && /^[+#]/.test(filter)) return false;
  for (const [index, level] of own.entries()) {
    if (level === "#") return true;
    if (index >= wanted.length || wanted[index] === "#" || (level !== "+" && level !== wanted[index])) return false;
  }
  return own.length === wanted.length;
}
