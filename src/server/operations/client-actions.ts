import { disconnectClient, mayPublish, subscribeClient, unsubscribeClient } from "../../mqtt/connection/mod.ts";
import type { DisconnectOptions, SubscribeOptions } from "../../mqtt/hooks/mod.ts";
import {
  isFailure,
  isTopicName,
  parseFilter,
  type Qos,
  ReasonCode,
  type SubscribeEntry,
} from "../../foundation/protocol/mod.ts";
import type { ClientArgs } from "./clients.ts";
import type { OperationShard } from "./operation.ts";
import { sessionKeyOf } from "./tenants.ts";

/** A client to disconnect, and why. */
export type DisconnectArgs = ClientArgs & DisconnectOptions;

/** Identifies a subscription of a connected client. */
export interface ClientFilterArgs extends ClientArgs {
  readonly filter: string;
}

/** A subscription to add to a connected client. */
export interface SubscribeArgs extends ClientFilterArgs {
  readonly options?: SubscribeOptions | undefined;
}

/** A connected client, and a topic. */
export interface ClientTopicArgs extends ClientArgs {
  readonly topic: string;
}

/** Disconnects a client. Returns null if it is not connected to this shard. */
export function disconnect(shard: OperationShard, args: DisconnectArgs): Promise<true | null> {
  const { reasonCode = ReasonCode.administrativeAction, reason } = args;
  const clientId = sessionKeyOf(args);
  return shard.act(null, () => (disconnectClient(shard.context, clientId, reasonCode, reason) ? true : null));
}

/**
 * Subscribes a client as if it had sent SUBSCRIBE. Like a SUBACK, the result waits until all shards route to the
 * subscription, and a stored session has committed it. Returns null if the client is not connected to this shard.
 */
export function subscribe(shard: OperationShard, args: SubscribeArgs): Promise<ReasonCode | null> {
  const entry = subscribeEntry(args.filter, args.options);
  const clientId = sessionKeyOf(args);
  const { claims, sessions } = shard.context.dependencies;
  return shard.act(null, async () => {
    const isStored = sessions.get(clientId)?.persistent === true;
    const code = subscribeClient(shard.context, clientId, entry);
    if (code === null || isFailure(code)) return code;
    const needsProof = isStored && code !== ReasonCode.success;
    const propagated = needsProof ? claims?.announcements.confirmed() : claims?.announcements.propagated();
    if (isStored) await shard.safe();
    await propagated;
    return code;
  });
}

/** Removes a client's subscription. Returns null if the client is not connected to this shard. */
export function unsubscribe(shard: OperationShard, args: ClientFilterArgs): Promise<ReasonCode | null> | ReasonCode {
  const { filter } = args;
  const clientId = sessionKeyOf(args);
  if (parseFilter(filter) === null) return ReasonCode.topicFilterInvalid;
  return shard.act(null, () => unsubscribeClient(shard.context, clientId, filter));
}

/** Checks whether the client may publish to the topic. Returns null if it is not connected to this shard. */
export function isPublishAllowed(
  { context }: OperationShard,
  args: ClientTopicArgs,
): boolean | Promise<boolean> | null {
  return isTopicName(args.topic) ? mayPublish(context, sessionKeyOf(args), args.topic) : null;
}

/** Builds the SUBSCRIBE entry for a subscription that an application requests. */
export function subscribeEntry(filter: string, options: SubscribeOptions = {}): SubscribeEntry {
  const { qos = 0, noLocal = false, retainAsPublished = false, retainHandling = 0 } = options;
  return { filter, qos: Math.min(Math.max(qos, 0), 2) as Qos, noLocal, retainAsPublished, retainHandling };
}
