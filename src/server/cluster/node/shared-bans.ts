import { AkasaError } from "../../../foundation/base/mod.ts";
import type { EtcdClient } from "../etcd/etcd-client.ts";
import { bansKey, decoded, encoded, type EtcdRange, type EtcdTransaction } from "../etcd/etcd-keys.ts";

/** The cluster-wide bans, as stored in etcd. */
export interface SharedBans {
  /** In the format of a bans file. */
  readonly text: string;
  /** etcd revision of the latest change; 0 if there was none. */
  readonly revision: number;
}

/** Size limit, enough for about 10,000 bans. They form one etcd value, which is rewritten on every change. */
export const sharedBanBytesMax: number = 512 * 1024;

/** @throws EtcdUnavailable, EtcdError */
export async function readSharedBans(client: EtcdClient): Promise<SharedBans> {
  const { kvs = [] } = (await client.call("/v3/kv/range", { key: encoded(bansKey) })) as EtcdRange;
  return { text: decoded(kvs[0]?.value).toString(), revision: Number(kvs[0]?.mod_revision ?? 0) };
}

/**
 * Changes the bans by compare-and-swap. Returns false, and changes nothing, if `edit` returns null.
 * @throws AkasaError `usage` if the size limit would be exceeded; EtcdUnavailable, EtcdError
 */
export async function changeSharedBans(client: EtcdClient, edit: (text: string) => string | null): Promise<boolean> {
  const key = encoded(bansKey);
  for (;;) {
    const before = await readSharedBans(client);
    const text = edit(before.text);
    if (text === null) return false;
    if (Buffer.byteLength(text) > sharedBanBytesMax) {
      throw new AkasaError(
        "usage",
        "the cluster has too many bans: lift some, or move them to the bans_file of each node",
      );
    }
    const compare = [{ key, target: "MOD", result: "EQUAL", mod_revision: `${before.revision}` }];
    const success = [{ request_put: { key, value: encoded(text) } }];
    if (((await client.call("/v3/kv/txn", { compare, success })) as EtcdTransaction).succeeded === true) return true;
  }
}
