// The authorizer for access rules, including the reload of the access file.

import type {
  AccessAnswer,
  AccessQuestion,
  Authorizer,
  Decision,
  FormerClient,
  Permissions,
  Principal,
} from "../authentication/mod.ts";
import { type Clock, finishInSlices, type Logger, TruncationGuard, WatchedFile } from "../../foundation/base/mod.ts";
import type { RulesConfig } from "../../foundation/config/mod.ts";
import type { FilterTarget, TopicName } from "../../foundation/protocol/mod.ts";
import { ClientPermissions, type RuleSource, subscribeDecisionOf } from "./client-permissions.ts";
import { ClientRules, type Fallback } from "./client-rules.ts";
import { defaultDecision, type DefaultSetting } from "./default-decision.ts";
import { denyingRuleOf } from "./denial.ts";
import { judge, withoutRule } from "./explain.ts";
import { ForbiddingPermissions } from "./forbidding-permissions.ts";
import { grantRules } from "./grant-rules.ts";
import { type BoundRule, forbidRank, type Rule, withOwnRules } from "./rule.ts";
import { logDifference } from "./rule-difference.ts";
import { loadRuleFile, parseRulesInSlices, type RuleFormat } from "./rule-file.ts";
import type { RuleSet } from "./rule-set.ts";
import { noRules } from "./rule-text.ts";
import { concerns, conditions, type Subject } from "./subject.ts";

/** Where the rules of a {@link RuleAuthorizer} come from. */
export interface RuleAuthorizerOptions {
  /** Null: only the rules in client credentials apply. */
  readonly file: string | null;
  readonly format: RuleFormat;
  /** The decision if no rule matches. Null: deny, except for clients that have no rules at all. */
  readonly fallback: DefaultSetting;
  /** True: `%c` and `%u` in allow rules also stand for names that contain `/`. */
  readonly allowsSlash?: boolean;
  /** True: a `fallback` of allow does not apply to clients with rules in their credentials. */
  readonly isStrict?: boolean;
  /** The authenticators whose rights override `deny` rules, for a warning. Default: none. */
  readonly overriddenBy?: readonly string[];
}

interface Services {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called after new rules have taken effect. */
  readonly onChange?: () => void;
}

/** Converts the `acl` section of the broker or of a listener. */
export function ruleOptionsOf(acl: RulesConfig): RuleAuthorizerOptions {
  const { file, format, default: fallback, allow_slash_in_names: allowsSlash, strict_client_rules: isStrict } = acl;
  return { file, format, fallback, allowsSlash, isStrict };
}

type RuleFile = Pick<WatchedFile<RuleSet>, "content" | "reload" | "close">;

const none = noRules();

/**
 * Authorizes clients by the rules in their credentials, then by the rules in a file. The file is polled every second.
 * Changes are logged before they take effect; an invalid file is reported and the previous rules stay in effect.
 */
export class RuleAuthorizer implements Authorizer {
  readonly #file: RuleFile | null;
  readonly #options: RuleAuthorizerOptions;
  /** Path of the file, for explanations. */
  readonly #path: string | null;
  /** True if clients without any rules may do everything. */
  readonly #open: boolean;
  readonly #allowsSlash: boolean;
  readonly #services: Services;
  readonly #source: RuleSource;
  /** The authorizers of listeners that have their own rules, by listener name. */
  readonly #byListener = new Map<string, RuleAuthorizer>();
  /** By options. An authorizer stays open after its listener has changed, because connected clients still use it. */
  readonly #byOptions = new Map<string, RuleAuthorizer>();
  /** For clients with external access rights, which a default of `allow` would make meaningless. */
  readonly #explicitSource: RuleSource;
  /** For clients with rules in their credentials. */
  readonly #grantedSource: RuleSource;
  /** Only the `forbid` rules. */
  readonly #forbiddingSource: RuleSource;

  private constructor(file: RuleFile | null, options: RuleAuthorizerOptions, services: Services) {
    const { fallback: wanted } = options;
    this.#file = file;
    this.#options = options;
    this.#path = options.file;
    this.#open = file === null && wanted !== "deny";
    this.#allowsSlash = options.allowsSlash ?? false;
    this.#services = services;
    this.#source = {
      get rules(): RuleSet {
        return file === null ? none : file.content;
      },
      path: options.file,
      get fallback(): Fallback {
        return defaultDecision(this.rules, wanted);
      },
    };
    this.#explicitSource = {
      get rules(): RuleSet {
        return file === null ? none : file.content;
      },
      path: options.file,
      fallback: "deny",
    };
    this.#forbiddingSource = {
      get rules(): RuleSet {
        return file?.content.forbidding ?? none;
      },
      path: options.file,
      fallback: "allow",
    };
    this.#grantedSource = options.isStrict === true ? this.#explicitSource : this.#source;
  }

  /**
   * Reads the file, if there is one.
   *
   * @throws AkasaError `file_missing`, `file_unreadable`, or `file_malformed` with the number of the bad line
   */
  static async open(wanted: RuleAuthorizerOptions, services: Services): Promise<RuleAuthorizer> {
    const { file, format, fallback, overriddenBy } = wanted;
    const { logger } = services;
    if (file === null) return new RuleAuthorizer(null, wanted, services);
    const guard = new TruncationGuard(file);
    let current: RuleSet | null = null;
    const read = async (path: string): Promise<RuleSet> => {
      const next = await loadRuleFile(path, { format, fallback, logger, overriddenBy }, guard);
      if (current !== null) await finishInSlices(logDifference(current, next, { logger, file: path }));
      current = next;
      return next;
    };
    const fields = ({ size }: RuleSet): { rules: number } => ({ rules: size });
    const options = {
      path: file,
      name: "access file",
      read,
      fields,
      stays: "the previous rules",
      onChange: () => services.onChange?.(),
    };
    return new RuleAuthorizer(await WatchedFile.open(options, services), wanted, services);
  }

  /**
   * Sets the rules for a listener's future clients.
   *
   * @param options null: the listener has no rules of its own
   * @throws AkasaError as {@link RuleAuthorizer.open}
   */
  async setListenerRules(listener: string, options: RuleAuthorizerOptions | null): Promise<void> {
    if (options === null) {
      this.#byListener.delete(listener);
      return;
    }
    this.#byListener.set(listener, await this.openForListeners(options));
  }

  /**
   * Opens the rules that listeners with these options share.
   *
   * @throws AkasaError as {@link RuleAuthorizer.open}
   */
  async openForListeners(options: RuleAuthorizerOptions): Promise<RuleAuthorizer> {
    const key = JSON.stringify(options);
    const authorizer = this.#byOptions.get(key) ?? (await RuleAuthorizer.open(options, this.#services));
    this.#byOptions.set(key, authorizer);
    return authorizer;
  }

  permissionsOf(principal: Principal): Permissions | null {
    const ofListener = this.#byListener.get(principal.listener);
    if (ofListener !== undefined) return this.#guarded(principal, ofListener.permissionsOf(principal));
    const { identity } = principal;
    if (identity.externalAccess !== undefined) {
      const client = { subject: this.#subjectOf(principal), own: [] };
      const configured = identity.externalAccess.defers === undefined ? this.#explicitSource : this.#source;
      return this.#guarded(principal, identity.externalAccess.extend(new ClientPermissions(configured, client)));
    }
    const grants = identity.acl;
    if (this.#open && grants === undefined) return null;
    const subject = this.#subjectOf(principal);
    const own = grants === undefined ? [] : grantRules(grants, subject);
    const source = grants === undefined ? this.#source : this.#grantedSource;
    if (typeof own !== "string") return new ClientPermissions(source, { subject, own });
    // Deny everything: applying only some of the client's rules could grant too much or too little.
    this.#services.logger.warn("invalid access rules in the client's credentials", {
      clientId: principal.clientId,
      problem: own,
    });
    return new ClientPermissions({ rules: none, fallback: "deny", path: null }, { subject, own: [denyAll] });
  }

  /** Puts this file's `forbid` rules before permissions that do not come from this file. */
  #guarded(principal: Principal, inner: Permissions | null): Permissions | null {
    if (this.#file === null) return inner;
    const guard = new ClientPermissions(this.#forbiddingSource, { subject: this.#subjectOf(principal), own: [] });
    return inner === null ? guard : new ForbiddingPermissions(guard, inner);
  }

  deniesFormer(client: FormerClient, topic: TopicName, which: "forbid" | "forbidAndDeny"): boolean {
    const subject = { ...client, address: "", allowsSlash: this.#allowsSlash };
    // Any allow rule for a group, an address or a listener may have applied.
    const applies = ({ effect, who }: Rule): boolean =>
      concerns(effect === "allow" ? { ...who, groups: null, addresses: null, listeners: null } : who, subject);
    const set = this.#source.rules;
    const rules = new ClientRules(set.bind(subject, applies), set.shared, "allow");
    const { rule } = rules.publish(topic);
    if (rule?.rule.rank === forbidRank) return true;
    const ofListener = this.#byListener.get(client.listener);
    if (ofListener !== undefined) return ofListener.deniesFormer(client, topic, which);
    // The client may have used a listener with other rules.
    if (which === "forbid" || (client.listener === "" && this.#byListener.size > 0)) return false;
    if (rule?.rule.effect !== "deny") return false;
    // A rule for all topics and clients only stands for the default, which the client's own rules may have preceded.
    const {
      pattern,
      rule: { who },
    } = rule;
    return pattern?.levels.some((level) => level !== null) === true || (who.users ?? who.clients) !== null;
  }

  hasRules(): boolean {
    return !this.#open || this.#byListener.size > 0;
  }

  formerMaySubscribe(client: FormerClient, target: FilterTarget, which: "forbid" | "all"): Decision {
    const ofListener = this.#byListener.get(client.listener);
    const source = which === "all" && ofListener === undefined && !this.#open ? this.#source : this.#forbiddingSource;
    const subject = { ...client, address: "", allowsSlash: this.#allowsSlash };
    const applies = ({ effect, who }: Rule): boolean =>
      (effect === "allow" || who.addresses === null) && concerns({ ...who, addresses: null }, subject);
    const rules = new ClientRules(source.rules.bind(subject, applies), source.rules.shared, source.fallback);
    const decision = subscribeDecisionOf(rules.subscribe(target), this.#path);
    return decision.allowed && ofListener !== undefined
      ? ofListener.formerMaySubscribe(client, target, which)
      : decision;
  }

  explain(principal: Principal, question: AccessQuestion): AccessAnswer {
    const { rules: forbidding } = this.#forbiddingSource;
    const guard = new ClientRules(forbidding.bind(this.#subjectOf(principal)), forbidding.shared, "allow");
    const { rule: forbidden } = judge(guard, question);
    if (forbidden !== null) return this.#explainRule(forbidden);
    const ofListener = this.#byListener.get(principal.listener);
    if (ofListener !== undefined) return ofListener.explain(principal, question);
    const { externalAccess } = principal.identity;
    if (externalAccess === undefined || question.action === "connect") return this.#explainRules(principal, question);
    const { rules } = this.#source;
    const explicit = new ClientRules(rules.bind(this.#subjectOf(principal)), rules.shared, "deny");
    return (externalAccess.defers?.(question) ?? judge(explicit, question).allowed)
      ? this.#explainRules(principal, question)
      : externalAccess.explain(question);
  }

  #explainRules(principal: Principal, question: AccessQuestion): AccessAnswer {
    const grants = principal.identity.acl;
    if (this.#open && grants === undefined) return { allowed: true, explanation: "there are no access rules" };
    const subject = this.#subjectOf(principal);
    const own = grants === undefined ? [] : grantRules(grants, subject);
    if (typeof own === "string") {
      return { allowed: false, explanation: `the rules in the client's credentials are invalid: ${own}` };
    }
    const { rules: set, fallback } = grants === undefined ? this.#source : this.#grantedSource;
    const rules = new ClientRules(withOwnRules(set.bind(subject), own), set.shared, fallback);
    const { allowed, rule } = judge(rules, question);
    if (rule === null) return { allowed, explanation: withoutRule(question, fallback) };
    return this.#explainRule(rule);
  }

  #explainRule(bound: BoundRule): AccessAnswer {
    const { effect, rank, text } = bound.rule;
    const allowed = effect === "allow";
    const named = denyingRuleOf(bound.rule, this.#path);
    const { origin } = named;
    const summary = `${origin} ${allowed ? "allows" : "denies"} it`;
    return {
      allowed,
      explanation: `${summary}: ${text}`,
      summary,
      rule: `${origin}: ${text}`,
      origin,
      denial: allowed ? undefined : named,
      isFinal: rank === forbidRank,
    };
  }

  async withRules(text: string): Promise<Pick<Authorizer, "explain">> {
    const content = await parseRulesInSlices(text, this.#path ?? "", this.#options);
    const file = { content, reload: () => Promise.resolve(), close: () => {} };
    const trial = new RuleAuthorizer(file, this.#options, this.#services);
    for (const [name, own] of this.#byListener)
      trial.#byListener.set(
        name,
        own.#path === this.#path ? new RuleAuthorizer(file, own.#options, this.#services) : own,
      );
    return trial;
  }

  locate(text: string): string | null {
    const line = this.#file?.content.findLine(text) ?? null;
    if (line !== null) return `${this.#path}:${line}`;
    return [...this.#byListener.values()].flatMap((authorizer) => authorizer.locate(text) ?? [])[0] ?? null;
  }

  /** Checks the files immediately, and reloads those that have changed. */
  async reload(): Promise<void> {
    await Promise.all([this.#file?.reload(), ...Array.from(this.#byOptions.values(), (one) => one.reload())]);
  }

  close(): void {
    this.#file?.close();
    for (const authorizer of this.#byOptions.values()) authorizer.close();
  }

  #subjectOf({ clientId, identity, peer, listener, tenant }: Principal): Subject {
    const { userName, groups = [] } = identity;
    return { clientId, userName, groups, address: peer.address, listener, tenant, allowsSlash: this.#allowsSlash };
  }
}

const denyAll: BoundRule = {
  rule: {
    effect: "deny",
    actions: 15,
    topics: null,
    who: conditions({}),
    rank: 0,
    line: 0,
    text: "the rules in the client's credentials are invalid",
  },
  pattern: null,
};
