import type { SharedText } from "../../../foundation/base/mod.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { decoded, encoded, readKeys, transact, unchangedSince } from "./etcd-keys.ts";

/** A text that all nodes read, and change by compare-and-swap. Its methods throw EtcdUnavailable and EtcdError. */
export function textKey(client: EtcdClient, key: string): SharedText {
  return {
    async read() {
      const [entry] = await readKeys(client, key);
      if (entry === undefined) return { text: null, version: "0" };
      return { text: decoded(entry.value).toString(), version: entry.mod_revision };
    },
    replace(version, text) {
      const put = { request_put: { key: encoded(key), value: encoded(text) } };
      return transact(client, [put], [unchangedSince(key, version)]);
    },
  };
}
