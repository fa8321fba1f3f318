// The `tenant` argument of operations, and the operation that lists tenants.
import { isTenantName } from "../base/mod.ts";
import type { TenantChoice } from "../hooks/mod.ts";
import { isQualified, isStoredTopicName, isTopicName, qualified, tenantOf, type TopicName } from "../protocol/mod.ts";
import { quotasOf, type Tenant } from "../session/mod.ts";
import type { OperationShard } from "./operation.ts";

/**
 * Selects a tenant. Without this argument, an operation that lists items covers all tenants, and an operation on one
 * client or topic addresses the client or topic that has no tenant. Null always means "no tenant".
 */
export interface TenantArgs {
  readonly tenant?: TenantChoice;
}

/** @throws TypeError if the name is invalid */
export function checkedTenant(tenant: TenantChoice): string | undefined {
  if (tenant === undefined || tenant === null) return undefined;
  if (!isTenantName(tenant)) throw new TypeError(`not a tenant name: ${String(tenant)}`.slice(0, 200));
  return tenant;
}

/** No client identifier contains U+0000. */
const noSession = "\0";

/**
 * Returns the key of a client's session. An identifier that imitates a qualified name addresses no session.
 * @throws TypeError if the tenant name is invalid
 */
export function sessionKeyOf({ clientId, tenant }: { readonly clientId: string } & TenantArgs): string {
  return isQualified(clientId) ? noSession : qualified(checkedTenant(tenant), clientId);
}

/**
 * Returns the name under which a topic is routed.
 * @throws TypeError if the topic name or the tenant name is invalid
 */
export function routedTopicOf({ topic, tenant }: { readonly topic: string } & TenantArgs): TopicName {
  const name = isTopicName(topic) ? qualified(checkedTenant(tenant), topic) : "";
  if (!isStoredTopicName(name)) throw new TypeError(`not a topic name: ${topic}`.slice(0, 200));
  return name;
}

/** True if a list that selects `tenant` includes this session key or routed topic. */
export function isSelected(tenant: TenantChoice, name: string): boolean {
  return tenant === undefined || tenantOf(name) === (tenant ?? undefined);
}

/** The values of a {@link TenantReport} that are summed over shards. */
export const tenantSums = [
  "clients",
  "sessions",
  "subscriptions",
  "queuedBytes",
  "messagesReceived",
  "payloadBytesReceived",
  "messagesSent",
  "payloadBytesSent",
  "messagesDropped",
  "messagesLost",
  "quotaRejections",
] as const;

/** The usage and the counters of a tenant in the whole broker. */
export interface TenantReport extends Readonly<Record<(typeof tenantSums)[number], number>> {
  readonly tenant: string;
  /** True if the configuration lists the tenant under `tenants`. */
  readonly isListed: boolean;
  readonly retainedMessages: number;
  readonly retainedBytes: number;
  /** Null: no limit. */
  readonly quotas: Readonly<Record<"connections" | "sessions" | "queuedBytes" | "retainedBytes", number | null>>;
}

/** Reports the selected tenant, or all tenants that are configured or that this shard has seen. */
export function listTenants({ context }: Pick<OperationShard, "context">, args: TenantArgs): readonly TenantReport[] {
  const { sessions, retained, statistics } = context.dependencies;
  const { all } = statistics.tenants;
  const listed = sessions.settings.tenants?.listed ?? new Map<string, unknown>();
  const only = checkedTenant(args.tenant);
  const names = only === undefined ? new Set([...listed.keys(), ...all.keys(), ...retained.tenants.keys()]) : [only];
  return [...names].toSorted().map((tenant) => {
    const { connectionsMax, sessionsMax, queuedBytesMax, retainedBytesMax } = quotasOf(sessions.settings, tenant);
    const usage = retained.tenants.get(tenant);
    return {
      tenant,
      isListed: listed.has(tenant),
      ...sumOfTenants([all.get(tenant)]),
      retainedMessages: usage?.messages ?? 0,
      retainedBytes: usage?.bytes ?? 0,
      quotas: {
        connections: finite(connectionsMax),
        sessions: finite(sessionsMax),
        queuedBytes: finite(queuedBytesMax),
        retainedBytes: finite(retainedBytesMax),
      },
    };
  });
}

function finite(limit: number): number | null {
  return limit === Infinity ? null : limit;
}

type Sums = Pick<Tenant, (typeof tenantSums)[number]>;

function sumOfTenants(parts: readonly (Sums | undefined)[]): Sums {
  const sums = tenantSums.map((name) => [name, parts.reduce((sum, part) => sum + (part?.[name] ?? 0), 0)]);
  return Object.fromEntries(sums) as Sums;
}

/** Merges the shards' reports, sorted by name. Every shard holds all retained messages, so these are not summed. */
export function joinTenants(parts: readonly (readonly TenantReport[])[]): readonly TenantReport[] {
  const joined = new Map<string, TenantReport>();
  for (const report of parts.flat()) {
    const known = joined.get(report.tenant);
    joined.set(report.tenant, known === undefined ? report : { ...known, ...sumOfTenants([known, report]) });
  }
  return [...joined.values()].toSorted((a, b) => (a.tenant < b.tenant ? -1 : 1));
}
