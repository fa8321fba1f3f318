// Decides on topics in the order of EMQX: superuser, the rules of the login, the service, and then the access file.

import type { Clock } from "../../../foundation/base/mod.ts";
import type { FilterTarget, TopicFilter, TopicName } from "../../../foundation/protocol/mod.ts";
import type { AclAction } from "../authentication-result.ts";
import { type AccessQuestion, allowed, type Decision, type ExternalAccess, type Permissions } from "../authorizer.ts";
import type { Expiring } from "../external/expiring-cache.ts";
import { ClientAccess, type RightsAnswer, unavailable } from "../external/external-permissions.ts";
import { decideByRules, type EmqxRule } from "./emqx-acl.ts";
import type { Ruling } from "./service.ts";

/** The decisions of `acl_url` for one client. Null: not cached, or the request has failed. */
export interface TopicService {
  cached(action: AclAction, topic: string): (Ruling & Expiring) | null;
  lookUp(action: AclAction, topic: string): Promise<(Ruling & Expiring) | null>;
}

interface Login {
  readonly isSuperuser: boolean;
  readonly rules: readonly EmqxRule[];
}

type TopicQuestion = Parameters<ExternalAccess["explain"]>[0];

/** How long a decision of the access file is cached. */
const fileMilliseconds = 1000;

const denial: Decision = { allowed: false, reason: "no rule allows this request" };
const withdrawn: Decision = { ...denial, rule: { origin: "the HTTP authenticator", text: "" } };
const nothing: Permissions = {
  mayConnect: () => allowed,
  mayPublish: () => denial,
  maySubscribe: () => denial,
  mayReceive: () => false,
};

/** The access rights of one login. */
export class EmqxAccess implements ExternalAccess {
  readonly #login: Login;
  readonly #service: TopicService | null;
  readonly #clock: Clock;

  constructor(login: Login, service: TopicService | null, clock: Clock) {
    this.#login = login;
    this.#service = service;
    this.#clock = clock;
  }

  extend(file: Permissions): Permissions {
    const answerTo = (action: AclAction, topic: string, ruling: (Ruling & Expiring) | null): RightsAnswer | null => {
      if (ruling === null) return null;
      const { kind, end, isUnconfirmed = false } = ruling;
      if (kind !== "ignore") return { isAllowed: kind === "allow", isUnconfirmed, end };
      const isAllowed = this.#isAllowedBy(file, action, topic);
      return { isAllowed, isUnconfirmed, end: this.#clock.now() + fileMilliseconds };
    };
    const source = {
      cached: (action: AclAction, topic: string) => answerTo(action, topic, this.#known(action, topic)),
      lookUp: async (action: AclAction, topic: string) =>
        answerTo(action, topic, (await this.#service?.lookUp(action, topic)) ?? null),
    };
    const cached = new ClientAccess(source, this.#clock).extend(nothing);
    return {
      isExternal: true,
      mayConnect: () => file.mayConnect(),
      mayPublish: (topic) => cached.mayPublish(topic),
      maySubscribe: ({ filter }) => cached.maySubscribe({ filter, shareName: null }),
      mayKeep: (target) => this.#mayKeep(file, target),
      mayReceive: (topic) => cached.mayReceive(topic),
      // The subscription to a stream names no topics, so the service has not decided on them.
      hides: (topic) =>
        this.#known("receive", topic)?.kind === "ignore" && (this.#service !== null || file.hides?.(topic) === true),
    };
  }

  async prepare(question: AccessQuestion): Promise<void> {
    if (question.action !== "connect" && this.#known(question.action, topicOf(question)) === null)
      await this.#service?.lookUp(question.action, topicOf(question));
  }

  defers(question: TopicQuestion): boolean {
    if (question.action === "receive" && this.#service !== null) return false;
    return this.#known(question.action, topicOf(question))?.kind === "ignore";
  }

  explain(question: TopicQuestion): ReturnType<ExternalAccess["explain"]> {
    const kind = this.#known(question.action, topicOf(question))?.kind;
    if (kind === undefined) return { allowed: false, explanation: "the authenticator decides, and cannot be reached" };
    if (kind === "ignore")
      return { allowed: true, explanation: "the authenticator checks subscriptions, not deliveries" };
    return { allowed: kind === "allow", explanation: `the authenticator ${kind === "allow" ? "allows" : "denies"} it` };
  }

  async #mayKeep(file: Permissions, target: FilterTarget): Promise<Decision> {
    const { filter } = target;
    const ruling = this.#known("subscribe", filter) ?? (await this.#service?.lookUp("subscribe", filter)) ?? null;
    if (ruling === null) return unavailable;
    if (ruling.kind === "allow" || ruling.isUnconfirmed === true) return allowed;
    if (ruling.kind === "deny") return withdrawn;
    // With a service, the file does not withhold the topics to which it allows no subscription.
    return this.#service === null ? (file.mayKeep?.(target) ?? allowed) : file.maySubscribe(target);
  }

  /** Returns null if the decision needs a request. Services for EMQX know no deliveries. */
  #known(action: AclAction, topic: string): (Ruling & Expiring) | null {
    const kind = this.#login.isSuperuser ? "allow" : decideByRules(this.#login.rules, action, topic);
    if (kind === undefined && action !== "receive" && this.#service !== null)
      return this.#service.cached(action, topic);
    return { kind: kind ?? "ignore", end: Infinity };
  }

  #isAllowedBy(file: Permissions, action: AclAction, topic: string): boolean {
    if (action === "publish") return file.mayPublish(topic as TopicName) === allowed;
    const maySubscribe = file.maySubscribe({ filter: topic as TopicFilter, shareName: null }) === allowed;
    if (action === "subscribe") return maySubscribe;
    // If the file allows no subscription to the topic, the service has allowed the subscription.
    return file.mayReceive(topic as TopicName) || (this.#service !== null && !maySubscribe);
  }
}

function topicOf(question: TopicQuestion): string {
  return question.action === "subscribe" ? question.target.filter : question.topic;
}
