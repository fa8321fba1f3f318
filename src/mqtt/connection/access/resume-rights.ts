// `authorizeSubscribe` hooks and services for EMQX decide on subscriptions, and never on deliveries. A user who resumes
// the session of another user must therefore get their consent for each subscription.
import {
  type FilterTarget,
  filterText,
  localName,
  type Qos,
  ReasonCode,
  type TopicFilter,
} from "../../../foundation/protocol/mod.ts";
import { decodeLastConnection, lostFilterOf } from "../../../storage/store/mod.ts";
import { isReservation, type Session } from "../../session/mod.ts";
import { ConnectRefused } from "../close.ts";
import type { Connection } from "../connection.ts";
import { decideSubscribe } from "./access-chain.ts";
import { InheritedMessages } from "./inherited-messages.ts";
import { type PacketSteps, resultOf } from "../input/packet-steps.ts";

type Request = readonly [target: FilterTarget, qos: Qos];

const everything = "#" as TopicFilter;

/**
 * Returns false if the session must be discarded, as for a denial by the access rules.
 * @param reclaim claims the session again, because it can move or change during a wait
 * @throws ConnectRefused during an outage, which leaves the session as it is
 */
export function* checkResume(
  connection: Connection,
  clientId: string,
  reclaim: () => PacketSteps,
): PacketSteps<boolean> {
  const { sessions } = connection.context.dependencies;
  if (!needsConsent(connection)) return true;
  const granted = new Set<string>();
  for (;;) {
    const session = sessions.get(clientId);
    if (session === null || !isForeign(session, connection)) return true;
    let [isAllowed, hasWaited] = [true, false];
    for (const [target, qos] of requestsOf(session)) {
      if (granted.has(filterText(target))) continue;
      const pending = decideSubscribe(connection, target, qos);
      hasWaited ||= pending instanceof Promise;
      const decision = yield* resultOf(pending);
      if (!decision.allowed && decision.isTemporary === true)
        throw new ConnectRefused(ReasonCode.serverUnavailable, decision.reason, decision.reason, "temporary");
      isAllowed = decision.allowed;
      if (!isAllowed) break;
      granted.add(filterText(target));
    }
    if (hasWaited) yield* reclaim();
    if (!isAllowed || !hasWaited) return isAllowed;
  }
}

/** Returns the check for the messages that another user may have left in the session; null if there are none. */
export function inheritedMessagesOf(connection: Connection, session: Session | null): InheritedMessages | null {
  if (session === null || session.load === 0 || !needsConsent(connection)) return null;
  const { writer, lastConnection } = session;
  // Otherwise the new user would only have to connect twice.
  const wasInherited = Boolean(writer?.inherited ?? decodeLastConnection(lastConnection).hasInherited);
  return wasInherited || isForeign(session, connection) ? new InheritedMessages(connection) : null;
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

function requestsOf({ subscriptions, clientId }: Session): Request[] {
  return Array.from(subscriptions, ({ node, group, qos }): Request => {
    const filter = node.filter === lostFilterOf(clientId) ? everything : localName(node.filter);
    return [{ filter, shareName: group?.shareName ?? null }, qos];
  }).filter(([{ filter }]) => !isReservation(filter));
}
