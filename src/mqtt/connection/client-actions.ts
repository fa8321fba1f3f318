// Operations on a connected client, on behalf of the API, hooks or an embedding application.
import { allowed, type Principal } from "../../security/authentication/mod.ts";
import type { Client } from "../hooks/mod.ts";
import { isFailure, ReasonCode, type SubscribeEntry, type TopicName } from "../../foundation/protocol/mod.ts";
import type { ClientLimits } from "./limits/client-limits.ts";
import { ConnectedClient } from "./connected-client.ts";
import { Connection } from "./connection.ts";
import type { ConnectionContext } from "./context.ts";
import { closeConnection } from "./close.ts";
import { unsubscribe } from "./subscribe/handle-unsubscribe.ts";
import { subscribe } from "./subscribe/subscribe.ts";
import { principalOf } from "./access/principal.ts";

/** A connected client's identity, limits and throttling state. */
export interface ClientStatus {
  readonly client: Client;
  readonly principal: Principal;
  readonly limits: ClientLimits;
  /** True while reading from the client is paused by a rate limit. */
  readonly isResting: boolean;
  /** True while sending to the client is paused by a rate limit. */
  readonly isHeldBack: boolean;
  /** Milliseconds until both pauses have ended. */
  readonly heldBackMilliseconds: number;
}

/** Returns the client's identity, limits and throttling state, or null if it is not connected. */
export function clientStatusOf(context: ConnectionContext, clientId: string): ClientStatus | null {
  const connection = connectionOf(context, clientId);
  if (connection === null) return null;
  const { limits, input, outRates } = connection;
  return {
    client: new ConnectedClient(connection),
    principal: { ...principalOf(connection) },
    limits,
    isResting: input.limiter?.isThrottled === true,
    isHeldBack: outRates?.isThrottled === true,
    heldBackMilliseconds: Math.max(input.limiter?.throttleMilliseconds ?? 0, outRates?.throttleMilliseconds ?? 0),
  };
}

/** Returns the sender of a message that is being delivered. A lookup by identifier could find a later client. */
export function publisherOf(context: ConnectionContext, message: { readonly publisherId: string }): Client | null {
  const isBroadcast = context.dependencies.dispatcher.broadcasts.messageOf(message.publisherId) === message;
  const publisher = isBroadcast ? context.broadcasters.get(message) : context.publisher;
  return publisher?.clientId === message.publisherId ? new ConnectedClient(publisher) : null;
}

/** Subscribes on behalf of a client. Returns null if the client is not connected. */
export function subscribeClient(
  context: ConnectionContext,
  clientId: string,
  entry: SubscribeEntry,
): ReasonCode | null {
  const connection = connectionOf(context, clientId);
  if (connection === null || connection.session === null) return null;
  context.dependencies.journal.begin();
  const filter = connection.namespace?.mount(entry.filter) ?? entry.filter;
  const ofLogin = context.loginSubscriptions.get(connection);
  const wanted = { ...entry, filter, isAssigned: ofLogin === undefined, isOfLogin: ofLogin !== undefined };
  const code = subscribe(connection, connection.session, wanted, 0);
  if (code !== "unstored" && !isFailure(code)) ofLogin?.(wanted);
  connection.consumers?.start();
  if (connection.pendingRetained !== null) connection.pump();
  return code === "unstored" ? context.dependencies.journal.refusal : code;
}

/** Unsubscribes on behalf of a client. Returns null if the client is not connected. */
export function unsubscribeClient(context: ConnectionContext, clientId: string, filter: string): ReasonCode | null {
  const connection = connectionOf(context, clientId);
  if (connection === null || connection.session === null) return null;
  context.dependencies.journal.begin();
  const { namespace, session } = connection;
  // The caller may have the filter from `subscribeClient`, or with the mount point from a list of subscriptions.
  const code = unsubscribe(connection, session, namespace?.mount(filter) ?? filter);
  return namespace !== null && code === ReasonCode.noSubscriptionExisted
    ? unsubscribe(connection, session, filter)
    : code;
}

/** Returns whether the access rules let a client publish to the topic, or null if it is not connected. */
export function mayPublish(
  context: ConnectionContext,
  clientId: string,
  topic: TopicName,
): boolean | Promise<boolean> | null {
  const connection = connectionOf(context, clientId);
  if (connection === null) return null;
  const decision = connection.permissions === null ? allowed : connection.permissions.mayPublish(topic);
  return decision instanceof Promise ? decision.then((later) => later.allowed) : decision.allowed;
}

/** Disconnects a client; false if it is not connected. */
export function disconnectClient(
  context: ConnectionContext,
  clientId: string,
  reasonCode: ReasonCode,
  reason: string | undefined,
): boolean {
  const connection = connectionOf(context, clientId);
  if (connection === null) return false;
  closeConnection(connection, reasonCode, reason);
  return true;
}

function connectionOf(context: ConnectionContext, clientId: string): Connection | null {
  const writer = context.dependencies.sessions.get(clientId)?.writer ?? null;
  return writer instanceof Connection ? writer : null;
}
