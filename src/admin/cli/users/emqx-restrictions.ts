// Translates the access rules and bans of EMQX, and names those that have no equivalent.

import { systemClock } from "../../../foundation/base/mod.ts";
import { isMapping } from "../../../foundation/config/mod.ts";
import { type BanKind, banName, type OperatorBan } from "../../../mqtt/admission/mod.ts";
import { parseRuleLine } from "../../../security/authorization/mod.ts";
import { counted } from "../output/counted.ts";
import { erlangTerms } from "./emqx-syntax.ts";
import { elementsOf, type Term } from "./mnesia-backup.ts";

const actions = new Map<unknown, string>(
  Object.entries({
    publish: "publish",
    pub: "publish",
    subscribe: "subscribe",
    sub: "subscribe",
    all: "all",
    pubsub: "all",
  }),
);
const subjects = new Map<unknown, BanKind>([
  ["username", "user"],
  ["user", "user"],
  ["clientid", "client"],
  ["client", "client"],
  ["ipaddr", "address"],
  ["ipaddrs", "address"],
  ["peerhost", "address"],
  ["peerhost_net", "address"],
]);

/** The rules and bans of one export. */
export class EmqxRestrictions {
  /** Lines of an access file, in their order. */
  readonly rules: string[] = [];
  readonly bans: OperatorBan[] = [];
  /** The decision for all other requests, once it is known. No later rule is reached. */
  fallback: "allow" | "deny" | null = null;
  /** The restrictions that have no equivalent. */
  readonly unenforced: string[] = [];
  /** The allow rules that have no equivalent. */
  readonly lostGrants: string[] = [];
  /** True if a deny rule follows one of {@link lostGrants}. */
  deniesLostGrant = false;
  /** The rules and bans that are left behind, but that restrict nothing. */
  readonly omitted: string[] = [];

  /**
   * Adds the rules of EMQX 5, in the order of their sources.
   * @param authorization that section of the configuration
   * @param rows of the table `emqx_acl`
   */
  addSources(authorization: unknown, rows: readonly (readonly Term[])[]): void {
    const { sources, no_match: noMatch } = isMapping(authorization) ? authorization : {};
    // Without the key, the sources are in a file that the export lacks.
    const all = Array.isArray(sources) ? sources.filter(isMapping) : [{ type: "built_in_database" }, { type: "file" }];
    const enabled = all.filter(({ enable }) => enable !== "false");
    for (const { type, rules } of enabled) {
      if (type === "built_in_database") this.#addTable(rows);
      else if (typeof rules === "string") this.addFile(rules);
      else if (this.fallback === null) {
        const advice = type === "file" ? "; run akasa users import acl.conf" : "";
        this.unenforced.push(`the rules of the source ${String(type)}, which the export lacks${advice}`);
        if (type === "file" && noMatch === "deny") this.lostGrants.push("the allow rules of acl.conf");
      }
    }
    if (rows.length > 0 && !enabled.some(({ type }) => type === "built_in_database"))
      this.omitted.push(`${counted(rows.length, "rule list")} of the built-in database, which EMQX did not use`);
    if (noMatch === "deny" || noMatch === "allow") this.fallback ??= noMatch;
  }

  /** Adds the rules of an `acl.conf`. @throws RangeError */
  addFile(text: string): void {
    for (const rule of erlangTerms(text)) this.#addRule(elementsOf(rule));
  }

  /** Adds the lists `acl_mnesia` and `blacklist` of EMQX 4, where the newest rule of a client decides. */
  addVersion4(rules: readonly Record<string, unknown>[], bans: readonly Record<string, unknown>[]): void {
    const binary = (value: unknown): Buffer => Buffer.from(typeof value === "string" ? value : "");
    const rank = ({ type }: Record<string, unknown>): number => ["clientid", "username", "all"].indexOf(String(type));
    const ordered = rules.toSorted(
      (one, other) => rank(one) - rank(other) || Number(other["created_at"]) - Number(one["created_at"]),
    );
    for (const { type, type_value: name, topic, action, access } of ordered) {
      const text = binary(topic)
        .toString()
        .replaceAll(/%[cu]/g, (short) => `\${${short === "%c" ? "clientid" : "username"}}`);
      const filter = text.startsWith("eq ") ? ["eq", binary(text.slice(3))] : binary(text);
      this.#addRule([String(access), type === "all" ? type : [String(type), binary(name)], String(action), [filter]]);
    }
    for (const { who, until } of bans) {
      const [kind = "unknown", name] = Object.entries(isMapping(who) ? who : {})[0] ?? [];
      this.addBan([kind, binary(name)], typeof until === "number" ? until : "infinity");
    }
    this.unenforced.push("acl.conf and acl_nomatch, which the export lacks");
  }

  /** @param end seconds since 1970, or an atom for a permanent ban */
  addBan(who: Term | undefined, end: Term | undefined): void {
    const until = typeof end === "number" ? end * 1000 : null;
    const [type, value] = elementsOf(who);
    const kind = subjects.get(type);
    const name =
      kind === undefined ? null : banName(kind, Buffer.isBuffer(value) ? value.toString() : addressOf(value));
    if (until !== null && until <= systemClock.wallTime())
      this.omitted.push(`the expired ban of ${describe(type)} ${name ?? ""}`);
    else if (kind !== undefined && name !== null) this.bans.push({ kind, name, until });
    // A pattern is stored after its compiled form.
    else this.unenforced.push(`the ban of ${describe(type)} ${describe(elementsOf(value).at(-1) ?? value)}`);
  }

  /** EMQX checks the rules of the client ID first, then the rules of the user, and then the rules for all. */
  #addTable(rows: readonly (readonly Term[])[]): void {
    const rank = ([, key]: readonly Term[]): number => Number(elementsOf(key)[0] ?? key);
    for (const row of rows.toSorted((one, other) => rank(other) - rank(one))) {
      const owner =
        rank(row) === 0 ? "all" : [["", "username", "clientid"][rank(row)] ?? "unknown", elementsOf(row[1])[1] ?? ""];
      for (const rule of elementsOf(row[2]).map(elementsOf)) {
        const who = rule.length === 4 ? ["and", [owner, rule[1] ?? ""]] : owner;
        this.#addRule([rule[0] ?? "", who, rule.at(-2) ?? "", rule.slice(-1)]);
      }
    }
  }

  #addRule(rule: readonly Term[]): void {
    const [effect = "", who = "", action = "all", topics = "all"] = rule;
    if (this.fallback !== null) {
      this.omitted.push(`the rule ${describe(rule)}, which EMQX never reached`);
    } else if (who === "all" && rule.length === 2) {
      this.fallback = effect === "allow" ? effect : "deny";
    } else if (elementsOf(who)[0] === "or") {
      for (const each of elementsOf(elementsOf(who)[1])) this.#addRule([effect, each, action, topics]);
    } else {
      for (const topic of Array.isArray(topics) ? elementsOf(topics) : [topics]) {
        const words = [describe(effect), actionOf(action), filterOf(topic), ...(conditionsOf(who) ?? [null])];
        const line = words.join(" ");
        const isValid =
          !words.includes(null) && !/[\p{Cc}\u2028\u2029\uFFFD]/u.test(line) && parseRuleLine(line, 1).kind === "rule";
        this.deniesLostGrant ||= isValid && effect !== "allow" && this.lostGrants.length > 0;
        if (isValid) this.rules.push(line);
        else
          (effect === "allow" ? this.lostGrants : this.unenforced).push(
            `the rule ${describe([effect, who, action, topic])}`,
          );
      }
    }
  }
}

/** Quotes a value of an access rule if necessary. */
export function ruleWord(text: string): string {
  return /[\s"]/.test(text) ? `"${text.replaceAll(/["\\]/g, "\\$&")}"` : text;
}

/** Returns null if the action depends on the QoS or the retain flag. */
function actionOf(action: Term): string | null {
  const [name = action, options] = elementsOf(action);
  const isUnconditional = elementsOf(options)
    .map(elementsOf)
    .every(([key, value]) =>
      // Erlang encodes a list of small integers as a string.
      key === "qos" ? new Set<Term>(typeof value === "string" ? value : elementsOf(value)).size === 3 : value === "all",
    );
  return isUnconditional ? (actions.get(name) ?? null) : null;
}

function filterOf(topic: Term): string | null {
  if (topic === "all") return "#";
  const [tag, value = topic] = elementsOf(topic);
  if (!Buffer.isBuffer(value) && typeof value !== "string") return null;
  const text = value.toString().replaceAll("%", "%%");
  if (tag === "eq" || text.startsWith("eq "))
    return /[+#]/.test(text) ? null : ruleWord(tag === "eq" ? text : text.slice(3));
  const filter = text.replaceAll(/\$\{(clientid|username)\}/g, (_, name: string) => `%${name[0]}`);
  return tag !== undefined || /\$\{/.test(filter) ? null : ruleWord(filter);
}

function conditionsOf(who: Term): string[] | null {
  if (who === "all") return [];
  const [type, value = ""] = elementsOf(who);
  if (type === "and") {
    const parts = elementsOf(value).map(conditionsOf);
    if (!parts.every((part) => part !== null)) return null;
    // A repeated condition would mean "or".
    const kinds = parts.flatMap((part) => Array.from(new Set(part.map((word) => word.split("=")[0]))));
    return new Set(kinds).size === kinds.length ? parts.flat() : null;
  }
  const kind = subjects.get(type);
  const names = (type === "ipaddrs" ? elementsOf(value) : [value]).flatMap((each) => namesOf(each, kind));
  if (kind === undefined || names.length === 0 || !names.every((name) => name !== null)) return null;
  return names.map((name) => `${kind}=${ruleWord(name)}`);
}

/** Of the regular expressions, only whole names and prefixes of client IDs have an equivalent. */
function namesOf(value: Term, kind: BanKind | undefined): string[] | null {
  if (Buffer.isBuffer(value) || typeof value === "string")
    return kind === "client" && value.toString().endsWith("*") ? null : [value.toString()];
  const [tag, pattern] = elementsOf(value);
  const shape = /^\^([\w:@-]+|\([\w:@-]+(?:\|[\w:@-]+)*\))(\$|\.\*\$?|)$/;
  const [, choice, end] = tag === "re" && Buffer.isBuffer(pattern) ? (shape.exec(pattern.toString()) ?? []) : [];
  const names = choice?.match(/[^(|)]+/g) ?? null;
  if (names === null || end === "$") return names;
  return kind === "client" ? names.map((name) => `${name}*`) : null;
}

/** Formats an address tuple, or a range with its first address, its last address and its prefix length. */
function addressOf(term: Term | undefined): string {
  const parts = elementsOf(term);
  if (parts.length === 3) return `${addressOf(parts[0])}/${Number(parts[2])}`;
  return parts.length === 4 ? parts.map(Number).join(".") : parts.map((part) => Number(part).toString(16)).join(":");
}

function describe(term: Term | undefined): string {
  if (Buffer.isBuffer(term)) return JSON.stringify(term.toString());
  if (typeof term === "object") return `{${term.map(describe).join(", ")}}`;
  return typeof term === "string" && /^\p{Cc}+$/u.test(term) ? describe([...Buffer.from(term)]) : String(term);
}
