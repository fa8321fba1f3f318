/**
 * Translates mosquitto's dynamic security into a password file and access rules. In both brokers the first matching
 * rule decides. The translation keeps the order, never widens an allow rule and never narrows a deny rule; where that
 * is impossible, it reports a restriction.
 */
import { isTopicFilter } from "../../../foundation/protocol/mod.ts";
import { safeText } from "../../../foundation/base/mod.ts";
import { literalFilter, titled, userConditions, word } from "./access-rules.ts";
import { type Acl, type DynamicSecurityFile, parseDynamicSecurity, type Role } from "./dynamic-security-file.ts";

/** The plugin's data in Akasa's formats. */
export interface DynamicSecurity {
  /** A password file in mosquitto's format. */
  readonly passwords: string;
  readonly userNames: readonly string[];
  /** Lines of an access file. */
  readonly rules: readonly string[];
  /** False: Akasa would accept shared subscriptions that the plugin denies. */
  readonly allowsSharedSubscriptions: boolean;
  /** Differences that grant nothing. */
  readonly notes: readonly string[];
  /** Consequences of rules that Akasa cannot express. */
  readonly restrictions: readonly string[];
}

/**
 * @param file for messages
 * @throws AkasaError `file_malformed`
 */
export function convertDynamicSecurity(text: string, file: string): DynamicSecurity {
  return new Converter(parseDynamicSecurity(text, file)).convert();
}

/** Clients that have the same roles in the same order. */
interface Holders {
  readonly roles: readonly Role[];
  readonly acls: readonly Acl[];
  /** Conditions that together match these clients. */
  readonly conditions: readonly string[];
}

/** Filters that cover every shared subscription. */
const allShared = /^\$share\/(\+\/)?#$/;
const sharePrefix = /^\$share\/[^/]+\//;
/** A level that mosquitto 2.1 replaces with the client identifier or the user name. */
const placeholder = /(^|\/)%[cu](\/|$)/;

class Converter {
  readonly #file: DynamicSecurityFile;
  readonly #notes = new Set<string>();
  readonly #restrictions = new Set<string>();

  constructor(file: DynamicSecurityFile) {
    this.#file = file;
  }

  convert(): DynamicSecurity {
    const { anonymousRoles, duplicates } = this.#file;
    for (const entry of duplicates) {
      this.#restrictions.add(`${entry} is defined more than once, so the more permissive definition could apply`);
    }
    const users = this.#file.users.filter(({ name }) => {
      const isValid = fitsLine(name) && !/^#|:/.test(name);
      if (!isValid) this.#notes.add(`user ${JSON.stringify(name)} was skipped: a password file cannot hold this name`);
      return isValid;
    });
    const connect = users.flatMap(({ name, isDisabled, clientId }) => {
      const who = `user=${word(name)}`;
      if (isDisabled) return [`deny connect ${who}`];
      if (clientId === null) return [];
      // A trailing * is a wildcard in a rule.
      if (fitsLine(clientId) && !clientId.endsWith("*")) {
        return [`allow connect client=${word(clientId)} ${who}`, `deny connect ${who}`];
      }
      this.#notes.add(`${who} cannot connect: no rule can allow the client identifier ${JSON.stringify(clientId)}`);
      return [`deny connect ${who}`];
    });
    const groups = Map.groupBy(users, ({ roles }) => JSON.stringify(roles.map(({ name }) => name)));
    const holders = [
      ...Array.from(groups.values(), (same) =>
        this.#holders(same[0]?.roles ?? [], userConditions(same.map(({ name }) => name))),
      ),
      this.#holders(anonymousRoles, ["anonymous"]),
    ];
    return {
      passwords: users.map(({ name, hash }) => (hash === null ? "" : `${name}:${hash}\n`)).join(""),
      userNames: users.map(({ name }) => name),
      rules: [...titled("Disabled users, and users bound to a client identifier", connect), ...this.#rules(holders)],
      allowsSharedSubscriptions: holders.every(({ acls }) => this.#maySharePlainFilters(acls)),
      notes: [...this.#notes],
      restrictions: [...this.#restrictions],
    };
  }

  #holders(roles: readonly Role[], conditions: readonly string[]): Holders {
    for (const { name } of roles.filter(({ allowsWildcards }) => !allowsWildcards)) {
      this.#restrictions.add(`role ${name}: allowwildcardsubs: clients could subscribe with wildcards`);
    }
    const acls = roles.flatMap((role) => role.acls).filter((acl) => this.#isUsable(acl));
    this.#checkUnsubscribe(acls);
    return { roles, acls, conditions };
  }

  #isUsable({ type, topic, allow }: Acl): boolean {
    // No rule allows these topics in Akasa; they are for mosquitto_ctrl.
    if (topic.startsWith("$CONTROL")) return false;
    const quoted = JSON.stringify(topic);
    if (!isTopicFilter(topic.replace(sharePrefix, "")) || /\p{Cc}/u.test(topic)) {
      // mosquitto 2.1 denies a request when it reaches an invalid rule, even an allow rule.
      this.#restrictions.add(`${quoted} is not a valid topic filter, so requests that it denies could be allowed`);
      return false;
    }
    if (!this.#file.isVersion21 && !type.endsWith("literal") && placeholder.test(topic)) {
      this.#restrictions.add(
        `${quoted}: Akasa would replace %c and %u as mosquitto 2.1 does, but this file has the format of 2.0, which ` +
          `takes them literally, so the rule would ${allow ? "allow" : "deny"} other topics`,
      );
    }
    return true;
  }

  /** Akasa always allows UNSUBSCRIBE. */
  #checkUnsubscribe(acls: readonly Acl[]): void {
    const { defaults } = this.#file;
    const rules = acls.filter(({ type }) => type.startsWith("unsubscribe"));
    const isCovered = ({ type, topic }: Pick<Acl, "type" | "topic">): boolean =>
      rules.some((rule) =>
        rule.type === "unsubscribepattern"
          ? rule.topic === topic || (rule.topic === "#" && !(this.#file.isVersion21 && topic.startsWith("$")))
          : rule.topic === topic && type === "subscribeliteral",
      );
    const subscribable = [
      ...acls.filter(({ type, allow }) => allow && type.startsWith("subscribe")),
      ...(defaults.subscribe ? [{ type: "subscribepattern", topic: "#" }] : []),
    ];
    if (rules.some(({ allow }) => !allow) || !(defaults.unsubscribe || subscribable.every(isCovered))) {
      this.#restrictions.add("a rule or defaultACLAccess denies unsubscribing, but clients could always unsubscribe");
    }
  }

  /** The plugin checks the whole filter `$share/NAME/FILTER`; Akasa checks only FILTER. */
  #maySharePlainFilters(acls: readonly Acl[]): boolean {
    const { defaults, isVersion21 } = this.#file;
    const rules = acls.filter(({ type }) => type.startsWith("subscribe"));
    if (!defaults.subscribe && !rules.some(({ allow }) => allow)) return true;
    // Before mosquitto 2.1, a leading wildcard also matches `$share`.
    const reachesShared = isVersion21 ? /^\$share\// : /^(\$share\/|\+\/|#)/;
    if (rules.some(({ allow, topic }) => !allow && reachesShared.test(topic))) return false;
    return (
      defaults.subscribe ||
      rules.some(
        ({ type, topic, allow }) =>
          allow &&
          // A rule for a single shared subscription is reported as a restriction, and works if the user overrides it.
          ((sharePrefix.test(topic) && !allShared.test(topic)) ||
            (type === "subscribepattern" && (allShared.test(topic) || (topic === "#" && !isVersion21)))),
      )
    );
  }

  #rules(holders: readonly Holders[]): string[] {
    const { defaults } = this.#file;
    const lines = (action: string, select: (acl: Acl, all: readonly Acl[]) => readonly Acl[]): string[] =>
      holders.flatMap(({ roles, acls, conditions }) => {
        const selected = acls.flatMap((acl) => select(acl, acls));
        const own = conditions.flatMap((who) => selected.flatMap((acl) => ruleLines(action, acl, who)));
        return own.length === 0 ? [] : [`# ${safeText(roles.map(({ name }) => name).join(", "))}`, ...new Set(own)];
      });
    const ofType = (type: string, topics: RegExp) => (acl: Acl) =>
      acl.type === type && topics.test(acl.topic) ? [acl] : [];
    const receive = defaults.receive ? "allow" : "deny";
    // In Akasa a deny rule that begins with a wildcard also matches `$` topics, so their rules come first.
    return [
      ...titled("Receiving", [
        ...lines("receive", ofType("publishclientreceive", /^\$/)),
        `${receive} receive $SYS/#`,
        ...lines("receive", ofType("publishclientreceive", /^[^$]/)),
        `${receive} receive #`,
      ]),
      ...titled("Publishing", [
        ...lines("publish", ofType("publishclientsend", /^\$/)),
        ...lines("publish", ofType("publishclientsend", /^[^$]/)),
        ...(defaults.publish ? ["allow publish #"] : []),
      ]),
      ...titled("Subscribing", [
        ...lines("subscribe", (acl, all) => (acl.type.startsWith("subscribe") ? this.#subscribe(acl, all) : [])),
        ...(defaults.subscribe ? ["allow subscribe #", "allow subscribe $SYS/#"] : []),
      ]),
    ];
  }

  /** @param all the rules of the same clients */
  #subscribe(acl: Acl, all: readonly Acl[]): readonly Acl[] {
    const { type, topic, allow } = acl;
    if (topic.startsWith("$share/")) {
      // Both cases are covered by turning shared subscriptions on or off.
      if (!allow || allShared.test(topic)) return [];
      const plain = topic.replace(sharePrefix, "");
      this.#restrictions.add(
        `${topic}: Akasa's rules ignore $share/NAME/, so clients could subscribe to ${plain} directly, and join any ` +
          "shared subscription to a filter that they may use",
      );
      return [{ ...acl, topic: plain }];
    }
    if (type === "subscribeliteral" && /[+#]/.test(topic)) return this.#literalWithWildcards(acl, all);
    if (!allow) {
      this.#notes.add(`${topic}: Akasa also denies subscriptions that overlap this filter, such as #`);
      return [acl];
    }
    // Before mosquitto 2.1, a leading wildcard also allows subscribing to `$SYS`.
    if (this.#file.isVersion21 || !/^[+#]/.test(topic)) return [acl];
    return [acl, { ...acl, topic: topic === "#" ? "$SYS/#" : `$SYS${topic.slice(1)}` }];
  }

  /** Akasa has no rule that matches exactly one filter with wildcards. */
  #literalWithWildcards(acl: Acl, all: readonly Acl[]): readonly Acl[] {
    const { topic, allow } = acl;
    if (!allow) {
      this.#restrictions.add(`subscribeLiteral ${topic}: clients could subscribe to this filter`);
      return [];
    }
    const rules = all.filter(({ type }) => type.startsWith("subscribe"));
    const covers = (rule: Acl): boolean =>
      rule.type === "subscribepattern" && (rule.topic === topic || (rule.topic === "#" && !topic.startsWith("$")));
    const isRedundant = rules.every((rule) => rule.allow) && (this.#file.defaults.subscribe || rules.some(covers));
    if (!isRedundant) {
      this.#restrictions.add(`subscribeLiteral ${topic}: clients could also subscribe to narrower filters`);
    }
    return [acl];
  }
}

function ruleLines(action: string, { type, topic, allow }: Acl, who: string): string[] {
  const filter = type.endsWith("literal")
    ? literalFilter(topic)
    : word(topic.replaceAll(/[^/]+/g, (level) => (/^%[cu]$/.test(level) ? level : level.replaceAll("%", "%%"))));
  const rule = `${allow ? "allow" : "deny"} ${action} ${filter} ${who}`;
  // In mosquitto, a client cannot reach `$` topics by choosing an identifier such as `$SYS`.
  return allow && /^%c(\/|$)/.test(topic) ? [`deny ${action} ${filter} client=$* ${who}`, rule] : [rule];
}

/** False if a line-based file would change the name. */
function fitsLine(name: string): boolean {
  return name !== "" && name === name.trim() && !/\p{Cc}/u.test(name);
}
