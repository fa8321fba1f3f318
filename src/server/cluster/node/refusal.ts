// A machine's failure to join is published in etcd, so that operators see it on the running nodes.
import type { EtcdClient } from "../etcd/etcd-client.ts";
import { encoded, Prefix, putOf, transact } from "../etcd/etcd-keys.ts";
import type { RefusedNode } from "../../shard/mod.ts";

/** How long a report is kept. */
const rememberedSeconds = 600;

/** Publishes a join failure. @throws EtcdUnavailable, EtcdError */
export async function noteRefusal(client: EtcdClient, refusal: RefusedNode): Promise<void> {
  const grant = await client.call("/v3/lease/grant", { TTL: `${rememberedSeconds}` });
  const { ID } = grant as { readonly ID: string };
  await transact(client, [putOf(keyOf(refusal), refusal, ID)]);
}

/** Deletes a report after the machine has joined. @throws EtcdUnavailable, EtcdError */
export async function forgetRefusal(client: EtcdClient, of: Pick<RefusedNode, "name" | "host">): Promise<void> {
  await client.call("/v3/kv/deleterange", { key: encoded(keyOf(of)) });
}

function keyOf({ name, host }: Pick<RefusedNode, "name" | "host">): string {
  return `${Prefix.refused}${name} ${host}`;
}
