import assert from "node:assert/strict";
import { test } from "node:test";
import { startHttpServer } from "../../../../test/kit/http-server.ts";
import { systemClock } from "../../../foundation/base/mod.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { encoded, listKey } from "../etcd/etcd-keys.ts";
import { addToNodeList, namesOf, removeFromNodeList } from "./node-list.ts";

/** What etcd is asked, as far as it matters here. */
interface Asked {
  readonly key?: string;
  readonly compare?: readonly { readonly mod_revision: string }[];
  readonly success?: readonly { readonly request_put?: { readonly value: string } }[];
}

for (const [what, change, left] of [
  ["joins", (client: EtcdClient) => addToNodeList(client, "c", 5), ["a", "b", "c"]],
  ["leaves", (client: EtcdClient) => removeFromNodeList(client, "b", () => {}), ["a"]],
] as const) {
  test(`a node ${what} though the etcd member that recorded it fails before it responds`, async () => {
    const header = { cluster_id: "1", revision: "9" };
    let list = encoded(JSON.stringify({ log: "1", nodes: ["a", "b"].map((each) => ({ name: each, hasLeft: false })) }));
    let revision = 1;
    await using etcd = await startHttpServer(({ path, body }) => {
      const { key, compare, success } = JSON.parse(body) as Asked;
      if (path === "/v3/kv/range") {
        const kvs = key === encoded(listKey) ? [{ key, value: list, mod_revision: `${revision}` }] : [];
        return { body: JSON.stringify({ header, kvs }) };
      }
      // The next member has the change already.
      if (compare?.[0]?.mod_revision !== `${revision}`) return { body: JSON.stringify({ header }) };
      list = success?.[0]?.request_put?.value ?? "";
      revision++;
      return { status: 503, body: JSON.stringify({ code: 14, message: "the member stops" }) };
    });
    const client = new EtcdClient({ urls: [etcd.url, etcd.url], clock: systemClock, tls: null });
    const { nodes } = await change(client);
    client.close();
    assert.deepEqual(namesOf(nodes), left);
  });
}
