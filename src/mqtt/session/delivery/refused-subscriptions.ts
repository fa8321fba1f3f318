// Finds the subscriptions that were allowed when they were made, but that the access rules would now refuse. MQTT has
// no packet that tells a client of that.
import {
  filterText,
  localName,
  parseFilter,
  type TopicFilter,
  topicMatches,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import type { Decision, Permissions } from "../../../security/authentication/mod.ts";
import { lostFilterOf } from "../../../storage/store/mod.ts";
import { isReservation } from "../groups/reservation.ts";
import { isMadeByBroker, originsOf, type WithOrigins } from "../subscription-origins.ts";
import type { LossCause, LossTable } from "./losses.ts";

type FormerRights = Pick<Permissions, "maySubscribe">;
type Denial = Decision & { readonly allowed: false };

/** The parts of a session that are checked. */
export interface Subscribed extends WithOrigins {
  readonly clientId: string;
  readonly tenant: { readonly name: string } | null;
  readonly permissions: Permissions | null;
  readonly context: WithOrigins["context"] & { now(): number };
}

interface Checked {
  /** Monotonic milliseconds. */
  readonly at: number;
  readonly refused: { readonly filter: TopicFilter; readonly cause: LossCause }[];
}

/** How long a result is used for the messages that are withheld from a session. */
const reuseMilliseconds = 10_000;
const remindMilliseconds = 60_000;
const remindedMax = 256;

/** The address of a stream or queue can follow a mount point. */
const address = /\$(queue|stream)\//;
const position = /(?<=\$stream\/[^/@]+)@[^/]*/;

/** Describes a denial. Only a hook chooses a reason code. Its reason is omitted, because a client may influence it. */
export function accessLossOf(
  problem: LossCause["problem"],
  { rule, reason, reasonCode }: Pick<Denial, "rule" | "reason" | "reasonCode">,
): LossCause {
  const { origin: source = reasonCode === undefined ? "" : "a hook", text: version = "" } = rule ?? {};
  return { problem, cause: "access", source, reason: source === "" ? reason : `${source} denies it`, version };
}

/** Enters refused subscriptions, and the messages that are withheld from them, into the table of losses. */
export class RefusedSubscriptions {
  readonly #losses: LossTable;
  /** Only sessions that have had a refused subscription or a withheld message. */
  readonly #checked = new WeakMap<Subscribed, Checked>();
  /** Some of the clients with a refused subscription. */
  readonly #reminded = new Map<string, FormerRights | null>();
  /** The filters that resumed sessions have lost, without their tenants. Their queued messages are withheld later. */
  readonly #removed = new WeakMap<Subscribed, Map<TopicFilter, LossCause>>();
  #remindedAt = 0;

  constructor(losses: LossTable) {
    this.#losses = losses;
  }

  /**
   * Call when a session's rights may have changed. Rights that need a lookup wait for a withheld message.
   * @param former stands for the permissions of a session that has been offline since the start
   */
  check(session: Subscribed, former: FormerRights | null = null): void {
    if (session.permissions === null && former === null) return;
    this.#checked.delete(session);
    // The result is not kept, because one rule can deny a whole fleet.
    if (session.permissions?.isExternal !== true) this.#evaluate(session, former);
  }

  /** Call when the rights deny a message, or with null, a stream or queue. */
  withheld(session: Subscribed, topic: TopicName | null): void {
    let checked = this.#checked.get(session);
    if (checked === undefined || session.context.now() - checked.at > reuseMilliseconds)
      this.#checked.set(session, (checked = this.#evaluate(session)));
    for (let index = 0; index < checked.refused.length && topic !== null; index++) {
      const { filter, cause } = checked.refused[index] as Checked["refused"][number];
      if (topicMatches(filter, topic))
        return this.#losses.open(session.tenant?.name, cause).add(session.clientId, topic, 1);
    }
    const removed = this.#removed.get(session);
    if (removed === undefined || topic === null) return;
    for (const [filter, cause] of removed) {
      if (topicMatches(filter, localName(topic)))
        return this.#losses.open(session.tenant?.name, cause).add(session.clientId, topic, 1);
    }
  }

  /** Call for a subscription that is denied. */
  report(session: Subscribed, filter: string, cause: LossCause): void {
    this.#losses.open(session.tenant?.name, cause).add(session.clientId, filter, 0);
  }

  /** Call when a resumed session has lost a subscription. Its client believes that the session is intact. */
  dropped(session: Subscribed, filter: string, cause: LossCause): void {
    this.report(session, filter, cause);
    const removed = this.#removed.get(session) ?? new Map<TopicFilter, LossCause>();
    const target = parseFilter(filter);
    if (target !== null) this.#removed.set(session, removed.set(target.filter, cause));
  }

  /** Checks the known clients again once a minute, because a shared group skips a denied member without a drop. */
  remind(now: number, sessions: { get(clientId: string): Subscribed | null }): void {
    if (now - this.#remindedAt < remindMilliseconds) return;
    this.#remindedAt = now;
    const known = Array.from(this.#reminded, ([clientId, former]) => [sessions.get(clientId), former] as const);
    this.#reminded.clear();
    for (const [session, former] of known)
      if (session !== null) this.check(session, session.writer === null ? former : null);
  }

  #evaluate(session: Subscribed, former: FormerRights | null = null): Checked {
    const { clientId } = session;
    const permissions = session.permissions ?? former;
    const origins = originsOf(session);
    const checked: Checked = { at: session.context.now(), refused: [] };
    for (const { node, group, isAssigned } of session.subscriptions) {
      const filter = localName(node.filter).replace(position, "") as TopicFilter;
      const kind = address.exec(filter)?.[1];
      const isWorker = kind === "queue" || (kind === "stream" && group !== null);
      const target = { filter, shareName: group?.shareName ?? null };
      // An offline session is sent nothing until its resume has examined the subscriptions of unknown origin.
      const isUnexamined = session.writer === null && origins.get(filterText(target)) === "unknown";
      // The rules do not apply to a subscription that the broker has made, unless it names a stream or queue.
      if (kind === undefined && (isUnexamined || isMadeByBroker({ target, isAssigned }, origins))) continue;
      if (isReservation(filter) || node.filter === lostFilterOf(clientId)) continue;
      const apply = (decision: Decision | undefined): void => {
        if (decision === undefined || decision.allowed || decision.isTemporary === true) return;
        const cause = accessLossOf(isWorker ? "workerDenied" : "subscriptionDenied", decision);
        checked.refused.push({ filter: node.filter, cause });
        this.report(session, filterText(target), cause);
        if (this.#reminded.size === 0) this.#remindedAt = checked.at;
        if (this.#reminded.size < remindedMax) this.#reminded.set(clientId, former);
      };
      const decision = permissions?.maySubscribe(target);
      if (decision instanceof Promise) void decision.then(apply);
      else apply(decision);
    }
    return checked;
  }
}
