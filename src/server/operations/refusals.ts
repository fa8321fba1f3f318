import { localName } from "../../foundation/protocol/mod.ts";
import type { OperationShard } from "./operation.ts";
import { routedTopicOf, sessionKeyOf, type TenantArgs } from "./tenants.ts";

/** Selects rejected messages by topic. */
export interface RefusalArgs extends TenantArgs {
  readonly topic: string;
  /** The publisher's client ID. Default: any publisher. */
  readonly publisherId?: string;
}

/** The last message on a topic that a hook or rule dropped or refused. */
export interface Refusal {
  readonly publisherId: string;
  /** The reason sent to the publisher. Empty if the message was dropped silently. */
  readonly reason: string;
  readonly secondsAgo: number;
}

/** Refusals older than this are not reported. */
const secondsMax = 600;

/** @throws TypeError if the topic name is invalid */
export function lastRefusal({ context }: OperationShard, { topic, tenant, publisherId }: RefusalArgs): Refusal | null {
  const publisher = publisherId === undefined ? null : sessionKeyOf({ clientId: publisherId, tenant });
  const found = context.statistics.recentRefusals.last(publisher, routedTopicOf({ topic, tenant }));
  if (found === null) return null;
  const secondsAgo = Math.round((context.turn.now - found.receivedAt) / 1000);
  return secondsAgo > secondsMax ? null : { publisherId: localName(found.clientId), reason: found.reason, secondsAgo };
}

/** Returns the most recent refusal of all shards. */
export function latestRefusal(parts: readonly (Refusal | null)[]): Refusal | null {
  const found = parts.filter((part) => part !== null);
  return found.toSorted((one, other) => one.secondsAgo - other.secondsAgo)[0] ?? null;
}
