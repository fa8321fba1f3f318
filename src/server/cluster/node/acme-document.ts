// The state of the automatic certificate, as one etcd key that all nodes read and change by compare-and-swap.

import type { SharedDocument } from "../../../network/acme/mod.ts";
import type { EtcdClient } from "../etcd/etcd-client.ts";
import { decoded, encoded, type EtcdRange, type EtcdTransaction, keyPrefix } from "../etcd/etcd-keys.ts";

/**
 * Returns the document of one certificate. Its methods throw EtcdUnavailable and EtcdError.
 * @param peers returns the names of the other running nodes
 */
export function acmeDocument(client: EtcdClient, id: string, peers: () => readonly string[]): SharedDocument {
  const key = encoded(`${keyPrefix}acme/${id}`);
  return {
    peers,
    async read() {
      const { kvs: [entry] = [] } = (await client.call("/v3/kv/range", { key })) as EtcdRange;
      return {
        text: entry === undefined ? null : decoded(entry.value).toString(),
        version: entry?.mod_revision ?? "0",
      };
    },
    async replace(version, text) {
      const compare = [{ key, target: "MOD", result: "EQUAL", mod_revision: version }];
      const success = [{ request_put: { key, value: encoded(text) } }];
      return ((await client.call("/v3/kv/txn", { compare, success })) as EtcdTransaction).succeeded === true;
    },
  };
}
