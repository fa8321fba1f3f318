// A machine's failure to join is published in etcd, so that operators see it on the running nodes.
import type { EtcdClient } from "../etcd/etcd-client.ts";
import { encoded, Prefix, putOf, transact } from "../etcd/etcd-keys.ts";
import type { RefusedNode } from "../../shard/mod.ts";
import type { Joining } from "./unready-reason.ts";

/** How long a report is kept. */
const rememberedSeconds = 600;

/** Publishes why this node cannot join. Best effort. */
export async function reportRefusal(node: Omit<Joining, "index">, reason: string): Promise<void> {
  const refusal: RefusedNode = { name: node.name, host: node.about.host, reason, time: node.clock.wallTime() };
  try {
    const { ID } = (await node.client.call("/v3/lease/grant", { TTL: `${rememberedSeconds}` })) as { ID: string };
    await transact(node.client, [putOf(keyOf(refusal), refusal, ID)]);
  } catch {
    // The reason is also in the local log.
  }
}

/** Deletes a report after the machine has joined. @throws EtcdUnavailable, EtcdError */
export async function forgetRefusal(client: EtcdClient, of: Pick<RefusedNode, "name" | "host">): Promise<void> {
  await client.call("/v3/kv/deleterange", { key: encoded(keyOf(of)) });
}

function keyOf({ name, host }: Pick<RefusedNode, "name" | "host">): string {
  return `${Prefix.refused}${name} ${host}`;
}
