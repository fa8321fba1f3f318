import { allowed, type Decision } from "../../../security/authentication/mod.ts";
import {
  isFailure,
  noProperties,
  PacketType,
  parseFilter,
  ProtocolError,
  qualified,
  ReasonCode,
  type SubscribeEntry,
  type SubscribePacket,
} from "../../../foundation/protocol/mod.ts";
import { DeniedAction, type Session } from "../../session/mod.ts";
import { decideSubscribe } from "../access/access-chain.ts";
import { failureIn } from "../failure-code.ts";
import { checkResponseSize } from "../output/check-response-size.ts";
import type { Connection } from "../connection.ts";
import { type Decided, nothingDecided, subscribeThroughHooks, notifySubscribed } from "./hooked-subscribe.ts";
import { sendPacket } from "../output/send-packet.ts";
import { awaitResult, yieldToOthers, type PacketSteps } from "../input/packet-steps.ts";
import { reasonOf, subscribe } from "./subscribe.ts";
import { reportDenied } from "../access/report-denial.ts";
import { markUnfinishedReplays, queueQos2Replays } from "./lasting-replays.ts";
import { retryWhenAdmitted } from "./waiting-subscribes.ts";

/** Filters processed before yielding to other clients. */
export const filtersPerStep = 512;

/** Handles SUBSCRIBE (MQTT 5.0 section 3.8). Each filter is checked separately, and one SUBACK covers all. */
export function* handleSubscribe(connection: Connection, session: Session, received: SubscribePacket): PacketSteps {
  const { namespace } = connection;
  const sent =
    namespace === null
      ? received
      : {
          ...received,
          entries: received.entries.map((entry) => ({ ...entry, filter: namespace.mount(entry.filter) })),
        };
  const { hooks, claims, journal } = connection.context.dependencies;
  const { packet, decided } =
    hooks.beforeSubscribe !== null
      ? yield* subscribeThroughHooks(connection, sent, hooks.beforeSubscribe)
      : { packet: sent, decided: nothingDecided };
  const { entries, packetId } = packet;
  checkResponseSize(connection, entries.length);
  const isRestricted = connection.permissions !== null || hooks.authorizeSubscribe !== null;
  const decisions = isRestricted ? yield* authorizeFilters(connection, entries, decided) : [];
  // A hook may have disconnected the client.
  if (connection.isOver) return;
  const isAllowed = (index: number): boolean => decided[index] === undefined && (decisions[index] ?? allowed).allowed;
  const preparing = connection.context.streams?.prepare(connection, packet, isAllowed) ?? null;
  const prepared = preparing === null ? null : yield* awaitResult(preparing);
  yield* awaitRetainedChanges(connection, entries);
  const identifier = packet.properties.subscriptionIdentifiers?.[0] ?? 0;
  const reasonCodes: ReasonCode[] = [];
  const userProperties: [string, string][] = [];
  // The reason for the first rejected filter.
  let reason: string | null = null;
  for (const [index, entry] of entries.entries()) {
    if (index > 0 && index % filtersPerStep === 0) yield yieldToOthers;
    const decision = decisions[index] ?? allowed;
    let code = decided[index];
    const consumer = prepared?.get(index);
    if (code !== undefined) reason ??= "a hook refused a filter";
    else if (consumer?.ok === false) {
      ({ code } = consumer);
      reason ??= consumer.reason;
    } else if (decision.allowed) {
      const result = subscribe(connection, session, entry, identifier, consumer ?? null);
      if (result === "unstored" && !connection.context.settings.reportsTemporaryRefusals) {
        return retryWhenAdmitted(connection, handleSubscribe(connection, session, received));
      }
      code = result === "unstored" ? journal.refusal : result;
      if (isFailure(code)) reason ??= reasonOf(code);
      else if (consumer?.next !== undefined) userProperties.push(["akasa-next-offset", String(consumer.next)]);
    } else {
      code = deny(connection, entry.filter, decision);
      reason ??= decision.reason;
    }
    reasonCodes.push(code);
  }
  // Messages published on any shard after the SUBACK must reach the subscriber.
  const needsProof = session.persistent && reasonCodes.some((code) => code !== ReasonCode.success && !isFailure(code));
  const propagated = (needsProof ? claims?.announcements.confirmed() : claims?.announcements.propagated()) ?? null;
  if (propagated !== null) yield propagated;
  if (session.persistent && connection.pendingRetained?.some(({ hasQos2Left }) => hasQos2Left) === true)
    yield* queueQos2Replays(connection, session);
  const ofReason = reason === null ? noProperties : { reasonString: reason };
  const properties = userProperties.length === 0 ? ofReason : { ...ofReason, userProperties };
  connection.answer(PacketType.suback, packetId, () => {
    sendPacket(connection, { type: "suback", packetId, reasonCodes, properties });
    notifySubscribed(connection, entries, reasonCodes);
    connection.consumers?.start();
    if (connection.pendingRetained !== null) connection.pump();
    markUnfinishedReplays(connection);
  });
}

/** A change that another shard has acknowledged must be the retained value, not a live message after an older value. */
function* awaitRetainedChanges({ context, namespace }: Connection, entries: readonly SubscribeEntry[]): PacketSteps {
  const { claims, retained } = context.dependencies;
  if (claims === null || retained.undelivered.isEmpty) return;
  const mayMatch = ({ filter, retainHandling }: SubscribeEntry): boolean => {
    const target = retainHandling === 2 ? null : parseFilter(filter);
    if (target?.shareName !== null) return false;
    return retained.undelivered.mayMatch(
      namespace === null ? target.filter : qualified(namespace.tenant, target.filter),
    );
  };
  if (entries.length > filtersPerStep || entries.some(mayMatch)) yield claims.delivered();
}

/** Returns the decision for each filter that no hook has refused already. */
function* authorizeFilters(
  connection: Connection,
  entries: readonly SubscribeEntry[],
  decided: Decided,
): PacketSteps<readonly Decision[]> {
  const decisions: Decision[] = [];
  const late: Promise<void>[] = [];
  for (const [index, { filter, qos }] of entries.entries()) {
    if (index > 0 && index % filtersPerStep === 0) yield yieldToOthers;
    const target = parseFilter(filter);
    const decision =
      target === null || decided[index] !== undefined ? allowed : decideSubscribe(connection, target, qos);
    if (decision instanceof Promise) late.push(decision.then((answer) => void (decisions[index] = answer)));
    else decisions[index] = decision;
    // Hooks get one request of a client at a time, so that one packet cannot use up `hook.max_parked_packets`.
    if (late.length > 0 && connection.context.dependencies.hooks.authorizeSubscribe !== null)
      yield Promise.all(late.splice(0));
    throwIfOutage(decisions[index] ?? allowed);
  }
  if (late.length > 0) yield Promise.all(late);
  for (const decision of decisions) throwIfOutage(decision);
  return decisions;
}

/** Clients repeat their subscriptions after a disconnect, but not after a refusal. */
function throwIfOutage(decision: Decision): void {
  if (!decision.allowed && decision.isTemporary === true)
    throw new ProtocolError(ReasonCode.serverBusy, "4.13", decision.reason);
}

/** [MQTT-3.9.3-1] */
function deny(connection: Connection, filter: string, denial: Decision & { allowed: false }): ReasonCode {
  const code = failureIn(PacketType.suback, denial.reasonCode ?? ReasonCode.notAuthorized);
  const { statistics } = connection.context;
  statistics.denied[DeniedAction.subscribe] = (statistics.denied[DeniedAction.subscribe] as number) + 1;
  reportDenied(connection, "subscribe", filter, code, denial.reason);
  const target = parseFilter(filter);
  if (target !== null) connection.context.streams?.denied(connection, target, denial);
  return code;
}
