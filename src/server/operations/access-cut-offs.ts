// Finds the subscriptions that other access rules would cut off, before these rules are saved.
import { destinationFilters } from "../../foundation/config/mod.ts";
import { localName, tenantOf, type TopicFilter, type TopicName } from "../../foundation/protocol/mod.ts";
import { clientStatusOf } from "../../mqtt/connection/mod.ts";
import { isMadeByBroker, isReservation, originsOf, type Session } from "../../mqtt/session/mod.ts";
import type { AccessQuestion, Principal } from "../../security/authentication/mod.ts";
import { visitInSteps } from "./client-scans.ts";
import { lastConnectionOf } from "./clients.ts";
import type { OperationShard } from "./operation.ts";
import type { Addressed } from "./streams/explain-consumers.ts";

/** A subscription that the new rules deny, or whose messages they withhold. */
export interface CutOff {
  readonly clientId: string;
  readonly tenant?: string;
  readonly userName: string | null;
  readonly filter: string;
}

/** The first affected subscriptions, and the number of all. */
export interface CutOffs {
  readonly items: readonly CutOff[];
  readonly total: number;
  /** True if a shard has not responded. */
  readonly incomplete: boolean;
}

const itemsMax = 20;
const sessionsPerStep = 20;
/** Stands for the levels of a wildcard. No rule is likely to name it. */
const anyLevel = "\u{f8ff}";

/** Compares the current rules with `text` for each subscription of this shard. */
export async function findCutOffs(shard: OperationShard, { text }: { readonly text: string }): Promise<CutOffs> {
  const { authorizer, sessions } = shard.context.dependencies;
  const trial = await authorizer.withRules?.(text);
  const items: CutOff[] = [];
  let total = 0;
  if (trial === undefined) return { items, total, incomplete: false };
  const streams = shard.context.streams === null ? null : await shard.streams();
  const consumers = streams === null ? null : await import("./streams/explain-consumers.ts");
  await visitInSteps(shard, sessions.clients(), sessionsPerStep, (session) => {
    const principal = session.subscriptions.size === 0 ? null : principalOf(shard, session);
    if (principal === null) return;
    const { clientId, tenant, identity } = principal;
    const origins = originsOf(session);
    const isLost = (question: AccessQuestion): boolean =>
      !trial.explain(principal, question).allowed && authorizer.explain(principal, question).allowed;
    for (const { node, group, isAssigned } of session.subscriptions) {
      const filter = localName(node.filter);
      const addressed = streams && (consumers?.resolveAddress(streams, tenant, filter) ?? null);
      // The client needs no right to a subscription that the broker has made, unless it names a stream or queue.
      const target = { filter, shareName: group?.shareName ?? null };
      const isExempt = addressed === null && isMadeByBroker({ target, isAssigned }, origins);
      const questions = questionsOf(filter, addressed).filter(({ action }) => !isExempt || action !== "subscribe");
      if (isReservation(filter) || !questions.some(isLost) || ++total > itemsMax) continue;
      items.push({ clientId, ...(tenant === undefined ? {} : { tenant }), userName: identity.userName, filter });
    }
  });
  return { items, total, incomplete: false };
}

/** Merges the results of the shards. */
export function joinCutOffs(parts: readonly CutOffs[], missing: number): CutOffs {
  return {
    items: parts.flatMap(({ items }) => items).slice(0, itemsMax),
    total: parts.reduce((sum, { total }) => sum + total, 0),
    incomplete: missing > 0,
  };
}

function questionsOf(filter: TopicFilter, addressed: Addressed | null): AccessQuestion[] {
  const stored = addressed === null ? [filter] : destinationFilters(addressed.destination.definition).map(localName);
  const topics = typeof addressed?.filter === "string" ? [addressed.filter] : stored;
  return [
    { action: "connect" },
    { action: "subscribe", target: { filter: addressed?.withoutPosition ?? filter, shareName: null } },
    ...topics.map((each) => ({ action: "receive", topic: each.replaceAll(/[+#]/g, anyLevel) as TopicName }) as const),
  ];
}

/** Returns null for an offline client that may have rights of its own, which are unknown until it logs in. */
function principalOf({ context }: OperationShard, session: Session): Principal | null {
  const connected = clientStatusOf(context, session.clientId);
  if (connected !== null) return connected.principal;
  const { userName, groups, address, listener } = lastConnectionOf(session);
  if (context.listeners.get(listener ?? "")?.authenticator.rulesFrom !== undefined) return null;
  const host = (address ?? "").replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  return {
    clientId: localName(session.clientId),
    identity: { userName, groups },
    peer: { address: host, port: 0, proxy: null, tls: null, certificate: null, identity: null },
    listener: listener ?? "",
    tenant: tenantOf(session.clientId),
  };
}
