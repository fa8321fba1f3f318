import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { silentLogger as logger, systemClock as clock } from "../../../foundation/base/mod.ts";
import { clusterCaFolderOf, clusterTlsOf, createConfig } from "../../../foundation/config/mod.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { decoded, encoded, keyRoundKey, listKey } from "../etcd/etcd-keys.ts";
import type { ClusterNodeConfig } from "../node/incarnation.ts";
import { KeyReplacement } from "./key-replacement.ts";
import { KeyStep } from "./key-round.ts";

interface Request {
  readonly key?: string;
  readonly success?: readonly { readonly request_put?: object; readonly request_range?: { readonly key: string } }[];
}

const issued = { step: KeyStep.issue, publicKey: "" };
const values: Readonly<Record<string, object>> = {
  [listKey]: { log: "1", nodes: ["a", "b"].map((name) => ({ name, hasLeft: false })) },
  [keyRoundKey]: { id: "round", machines: { a: issued, b: issued } },
};

function read(key = ""): object {
  const value = values[String(decoded(key))];
  return { kvs: value === undefined ? [] : [{ key, value: encoded(JSON.stringify(value)), mod_revision: "1" }] };
}

/** Both machines have yet to trust the new CA. */
class FixedEtcd extends EtcdClient {
  hasWrites = false;

  override call(_: string, { key, success = [] }: Request): Promise<unknown> {
    this.hasWrites ||= success.some(({ request_put }) => request_put !== undefined);
    const responses = success.map(({ request_range }) => ({ response_range: read(request_range?.key) }));
    return Promise.resolve({ ...read(key), header: {}, succeeded: true, responses });
  }
}

async function acts(name: string): Promise<boolean> {
  using client = new FixedEtcd({ urls: [], clock, tls: null });
  const data_dir = temporaryFolder("keys");
  mkdirSync(clusterCaFolderOf(data_dir), { recursive: true });
  const cluster = { nodes: ["y", "z"], node: name, witness: true, tls: clusterTlsOf(data_dir) };
  const config = createConfig({ data_dir, durability: "quorum", cluster }) as ClusterNodeConfig;
  const parts = { clock, logger, isStopping: () => false, etcd: { useTls: async () => {} } };
  await new KeyReplacement({ ...parts, name, config, client, tls: { ca: "", cert: "", key: "" } }).advance();
  return client.hasWrites;
}

test("only one machine at a time acts in a step that restarts etcd", async () => {
  assert.deepEqual([await acts("a"), await acts("b")], [true, false]);
});
