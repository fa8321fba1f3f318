import { compileRegExp } from "../../foundation/base/mod.ts";
import { type TopicFilter, topicMatches, type TopicName } from "../../foundation/protocol/mod.ts";
import {
  builtIn,
  checkNames,
  type Client,
  type DescribedHooks,
  filterOption,
  type Hooks,
  listOption,
  type RawOptions,
  topicChanges,
  type TopicPublisher,
} from "../../mqtt/hooks/mod.ts";

/** A rewrite rule. Only the first rule that matches a topic or filter is applied. */
export interface RewriteRule {
  /** Default: both. */
  readonly action?: "publish" | "subscribe";
  /** Topic filter that selects the topics to rewrite. */
  readonly filter: string;
  /** Regular expression that must match the whole topic or filter. Default: matches everything. */
  readonly pattern?: string;
  /** The replacement: `$1` is the first capture group, `%c` the client identifier, `%u` the user name. */
  readonly to: string;
}

/** Options of {@link topicRewrite}. */
export interface TopicRewriteOptions {
  readonly rules: readonly RewriteRule[];
}

interface Rule {
  readonly action: string | undefined;
  readonly filter: TopicFilter;
  readonly pattern: RegExp;
  readonly isLinear: boolean;
  readonly to: string;
}

/** A part of `to` that is replaced by text from the topic (see `String.prototype.replace`) or by a client's name. */
const placeholder = /\$[\d&`'<]|%[cu]/u;

/** Rewrites the topics that clients publish to, and the filters that they subscribe to and unsubscribe from. */
export function topicRewrite(options: TopicRewriteOptions): Hooks {
  checkNames(options, ["rules"]);
  const rules = listOption("rules", options.rules).map(ruleOf);
  const hooks: DescribedHooks = {
    [topicChanges]: {
      clientControlled: () =>
        rules
          .filter(({ action, to }) => action !== "subscribe" && placeholder.test(to))
          .map(({ filter, to }) => `${filter} is rewritten to ${to}`),
      predict: (topic, client) => ({ kind: "known", topic: rewritten(rules, "publish", topic, client) }),
    },
    start({ logger }) {
      for (const { filter, isLinear } of rules) {
        if (!isLinear) logger.warn("topic rewrite pattern needs backtracking; a client can make it slow", { filter });
      }
    },
    beforePublish(message) {
      const topic = rewritten(rules, "publish", message.topic, message.client);
      if (topic !== message.topic) message.topic = topic;
    },
    beforeSubscribe({ client, entries }) {
      for (const [index, entry] of entries.entries()) {
        entries[index] = { ...entry, filter: rewrittenFilter(rules, entry.filter, client) };
      }
    },
    beforeUnsubscribe({ client, filters }) {
      for (const [index, filter] of filters.entries()) filters[index] = rewrittenFilter(rules, filter, client);
    },
  };
  return builtIn(hooks);
}

function ruleOf(rule: RawOptions): Rule {
  checkNames(rule, ["action", "filter", "pattern", "to"]);
  const { action, pattern = ".*", to } = rule;
  if (action !== undefined && action !== "publish" && action !== "subscribe") {
    throw new TypeError("action: expected publish or subscribe");
  }
  if (typeof to !== "string" || to === "") throw new TypeError("to: expected a topic");
  // Anchored, so that a rule cannot match an unintended part of a topic.
  const { regExp, isLinear } = compileRegExp(`^(?:${String(pattern)})$`);
  return { action, filter: filterOption("filter", rule["filter"]), pattern: regExp, isLinear, to };
}

/** For a shared subscription, rewrites the filter and keeps the share name. */
function rewrittenFilter(rules: readonly Rule[], filter: string, client: Client): string {
  const [, share = "", rest = filter] = /^(\$share\/[^/]+\/)(.*)$/u.exec(filter) ?? [];
  return share + rewritten(rules, "subscribe", rest, client);
}

function rewritten(rules: readonly Rule[], action: string, topic: string, client: TopicPublisher | null): string {
  for (const rule of rules) {
    if (rule.action !== undefined && rule.action !== action) continue;
    if (!topicMatches(rule.filter, topic as TopicName) || !rule.pattern.test(topic)) continue;
    // Client names are substituted last, so that a `$1` in a name stays literal.
    return topic.replace(rule.pattern, rule.to).replaceAll(/%[cu]/gu, (token) => nameOf(token, client));
  }
  return topic;
}

/** Rejects a name with a wildcard or a slash, which would give access to other clients' topics. */
function nameOf(token: string, client: TopicPublisher | null): string {
  const name = token === "%c" ? client?.id : client?.userName;
  if (name === undefined || name === null || /[+#/\0]/u.test(name)) {
    throw new TypeError(`a topic rewrite rule uses ${token}, but the client's name is missing or not valid in a topic`);
  }
  return name;
}
