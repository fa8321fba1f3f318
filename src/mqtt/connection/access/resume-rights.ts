// A user who resumes the session of another user must be allowed to make each of its subscriptions. `deny subscribe`,
// `authorizeSubscribe` hooks and services for EMQX stop no deliveries, so a client identifier would otherwise be enough
// to read a queue. The same user keeps its session, and loses only the subscriptions that they now deny.
import {
  type FilterTarget,
  filterText,
  localName,
  type Qos,
  ReasonCode,
  type TopicFilter,
} from "../../../foundation/protocol/mod.ts";
import type { Decision } from "../../../security/authentication/mod.ts";
import { decodeLastConnection, lostFilterOf, lostUser } from "../../../storage/store/mod.ts";
import {
  accessLossOf,
  type DeniedFilter,
  isMadeByBroker,
  isReservation,
  originsOf,
  type Session,
} from "../../session/mod.ts";
import { ConnectRefused } from "../close.ts";
import type { Connection } from "../connection.ts";
import { unsubscribe } from "../subscribe/handle-unsubscribe.ts";
import { decideKeep, decideSubscribe, isInconclusive } from "./access-chain.ts";
import { reportDenied } from "./report-denial.ts";
import { InheritedMessages } from "./inherited-messages.ts";
import { type PacketSteps, resultOf } from "../input/packet-steps.ts";

interface Request {
  readonly target: FilterTarget;
  readonly qos: Qos;
  readonly isAssigned: boolean;
}

/** The result for a session that the client may resume. */
export const nothingDenied: readonly DeniedFilter[] = [];

/** The subscriptions that are checked at a time, so that a slow service does not delay CONNACK for each of them. */
const concurrentMax = 16;

const everything = "#" as TopicFilter;

/**
 * Returns the subscriptions that keep the client from resuming its session.
 * @param reclaim claims the session again, because it can move or change during a wait
 * @throws ConnectRefused during an outage, which leaves the session as it is
 */
export function* checkResume(
  connection: Connection,
  clientId: string,
  reclaim: () => PacketSteps,
): PacketSteps<readonly DeniedFilter[]> {
  const withoutConsent = needsConsent(connection) ? yield* askForConsent(connection, clientId, reclaim) : nothingDenied;
  const byRules = deniedByRules(connection, connection.context.dependencies.sessions.get(clientId));
  if (byRules.length > 0 || withoutConsent.length > 0) return [...byRules, ...withoutConsent];
  return yield* findWithdrawn(connection, clientId, reclaim);
}

/** Checks the user's own subscriptions. During an outage, they stay. */
function* findWithdrawn(
  connection: Connection,
  clientId: string,
  reclaim: () => PacketSteps,
): PacketSteps<readonly DeniedFilter[]> {
  const { dependencies } = connection.context;
  if (connection.permissions === null && dependencies.hooks.authorizeSubscribe === null) return nothingDenied;
  const session = dependencies.sessions.get(clientId);
  if (session?.outlivesConnection !== true) return nothingDenied;
  // `askForConsent` has checked these subscriptions.
  if (needsConsent(connection) && (isForeign(session, connection) || hasInherited(session))) return nothingDenied;
  const origins = originsOf(session);
  // A denied subscription of unknown origin stays if the `afterConnect` hooks make it again.
  const own = requestsOf(session).filter((request) => !isMadeByBroker(request, origins));
  const withdrawn: DeniedFilter[] = [];
  let hasWaited = false;
  let isOutage = false;
  for (let start = 0; start < own.length && !isOutage; start += concurrentMax) {
    const checks = own.slice(start, start + concurrentMax).map(({ target, qos }) => {
      return { filter: filterText(target), pending: decideKeep(connection, target, qos) };
    });
    for (const { filter, pending } of checks) {
      hasWaited ||= pending instanceof Promise;
      const decision = yield* verdictOf(connection, pending);
      if (decision.allowed) continue;
      if (decision.missingVerdict === "unclear") refuseForNow(decision.reason);
      if (decision.isTemporary === true) isOutage = true;
      else
        withdrawn.push({ filter, reason: decision.reason, withdrawal: accessLossOf("subscriptionDenied", decision) });
    }
  }
  if (!hasWaited) return withdrawn;
  yield* reclaim();
  const current = dependencies.sessions.get(clientId);
  return current !== null && isForeign(current, connection)
    ? yield* checkResume(connection, clientId, reclaim)
    : withdrawn;
}

/** Each verdict restarts the connect timeout, which would otherwise lock out a client with many subscriptions. */
function* verdictOf(connection: Connection, pending: Decision | Promise<Decision>): PacketSteps<Decision> {
  const decision = yield* resultOf(pending);
  if (pending instanceof Promise) connection.input.expireIn(connection.limits.connectTimeoutMilliseconds);
  return decision;
}

function refuseForNow(reason: string): never {
  throw new ConnectRefused(ReasonCode.serverUnavailable, reason, reason, "temporary");
}

/** True if the rules deny a subscription of unknown origin. Whether to report it depends on who has made it. */
export function hasDeniedUnknown({ origins, permissions }: Connection, session: Session): boolean {
  if (origins === null || permissions === null || permissions.isExternal === true) return false;
  return requestsOf(session).some(({ target, isAssigned }) => {
    if (isAssigned || origins.get(filterText(target)) !== "unknown") return false;
    const decision = permissions.maySubscribe(target);
    return !(decision instanceof Promise) && !decision.allowed;
  });
}

/** Removes the subscriptions whose right is withdrawn. */
export function dropWithdrawn(connection: Connection, session: Session, withdrawn: readonly DeniedFilter[]): void {
  for (const { filter, reason, withdrawal } of withdrawn) {
    unsubscribe(connection, session, filter, "withdraw");
    if (withdrawal !== undefined)
      connection.context.statistics.refusedSubscriptions.dropped(session, filter, withdrawal);
    reportDenied(connection, "subscribe", filter, ReasonCode.notAuthorized, reason);
  }
}

function* askForConsent(
  connection: Connection,
  clientId: string,
  reclaim: () => PacketSteps,
): PacketSteps<readonly DeniedFilter[]> {
  const { sessions, hooks } = connection.context.dependencies;
  /** By filter, the reason for a denial, or null for consent. */
  const decisions = new Map<string, string | null>();
  for (;;) {
    const session = sessions.get(clientId);
    if (session === null || !(isForeign(session, connection) || hasInherited(session))) return nothingDenied;
    const denied: DeniedFilter[] = [];
    let hasWaited = false;
    // A hook is not asked when the broker makes a subscription, so it has no say in keeping that subscription either.
    for (const { target, qos } of requestsOf(session).filter(({ isAssigned }) => !isAssigned)) {
      const filter = filterText(target);
      if (!decisions.has(filter)) {
        const pending = decideSubscribe(connection, target, qos);
        hasWaited ||= pending instanceof Promise;
        const decision = yield* verdictOf(connection, pending);
        if (!decision.allowed && isInconclusive(decision)) refuseForNow(decision.reason);
        decisions.set(filter, decision.allowed ? null : decision.reason);
      }
      const reason = decisions.get(filter) ?? null;
      if (reason !== null) denied.push({ filter, reason });
      // Only an `afterConnect` hook can save the session now.
      if (denied.length > 0 && hooks.afterConnect === null) break;
    }
    if (!hasWaited) return denied;
    yield* reclaim();
  }
}

/** Rights that need a lookup are checked by their receive gate instead. */
function deniedByRules(connection: Connection, session: Session | null): readonly DeniedFilter[] {
  const { permissions } = connection;
  if (permissions === null || session === null || !isOfKnownOtherUser(session, connection)) return nothingDenied;
  return requestsOf(session).flatMap(({ target }) => {
    // A stream's reader checks its filter, without the position, before each delivery.
    if (target.filter.startsWith("$stream/")) return [];
    const decision = permissions.maySubscribe(target);
    if (decision instanceof Promise || decision.allowed || decision.isTemporary === true) return [];
    return { filter: filterText(target), reason: decision.reason };
  });
}

/** Returns the check for the messages of another user or of withdrawn subscriptions; null if there are none. */
export function inheritedMessagesOf(
  connection: Connection,
  session: Session | null,
  withdrawn: readonly DeniedFilter[],
): InheritedMessages | null {
  if (session === null || session.load === 0) return null;
  if (needsConsent(connection) && (hasInherited(session) || isForeign(session, connection)))
    return new InheritedMessages(connection);
  return withdrawn.length > 0 || hasWithdrawn(session) ? new InheritedMessages(connection, "sameUser") : null;
}

function hasWithdrawn({ writer, lastConnection }: Session): boolean {
  if (writer !== null) return writer.inherited?.isOfOtherUser === false;
  return decodeLastConnection(lastConnection).hasWithdrawn === true;
}

/** Without this mark, a new user would only have to connect twice. */
function hasInherited({ writer, lastConnection }: Session): boolean {
  return Boolean(writer === null ? decodeLastConnection(lastConnection).hasInherited : writer.inherited?.isOfOtherUser);
}

function needsConsent({ context, identity }: Connection): boolean {
  return context.dependencies.hooks.authorizeSubscribe !== null || identity.externalAccess?.defers !== undefined;
}

function isForeign(
  { writer, lastConnection, outlivesConnection }: Session,
  { identity, context }: Connection,
): boolean {
  if (!outlivesConnection) return false;
  // A hook can tell clients apart without giving them names.
  if (identity.userName === null && context.dependencies.hooks.authenticate !== null) return true;
  if (writer?.identity !== undefined) return writer.identity.userName !== identity.userName;
  const { userName, listener } = decodeLastConnection(lastConnection);
  // An imported or repaired session has no known connection, which does not make it anonymous.
  return userName !== identity.userName || (userName === null && listener === null);
}

/** The user of an imported session is unknown. After a repair has lost the user, every client is checked. */
function isOfKnownOtherUser(
  { writer, lastConnection, outlivesConnection }: Session,
  { identity }: Connection,
): boolean {
  if (!outlivesConnection) return false;
  if (writer?.identity !== undefined)
    return writer.inherited?.isOfOtherUser === true || writer.identity.userName !== identity.userName;
  const last = decodeLastConnection(lastConnection);
  if (last.releasedTo === lostUser || last.hasInherited === true) return true;
  return last.listener !== null && last.userName !== identity.userName;
}

function requestsOf({ subscriptions, clientId }: Session): Request[] {
  return Array.from(subscriptions, ({ node, group, qos, isAssigned }): Request => {
    // A lost subscription may have had any filter.
    const filter = node.filter === lostFilterOf(clientId) ? everything : localName(node.filter);
    return { target: { filter, shareName: group?.shareName ?? null }, qos, isAssigned };
  }).filter(({ target }) => !isReservation(target.filter));
}
