// Machines with real key files and a key space in memory. test/system/cluster/cluster-join.test.ts has real processes.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { silentLogger, systemClock as clock } from "../../../foundation/base/mod.ts";
import { clusterCaFolderOf, clusterTlsOf, createConfig } from "../../../foundation/config/mod.ts";
import { type Authority, loadSigning, readAuthority } from "../../../network/ca/mod.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { decoded, encoded, keyRoundKey, listKey } from "../etcd/etcd-keys.ts";
import { readClusterTls } from "../node/cluster-connection.ts";
import type { ClusterNodeConfig } from "../node/incarnation.ts";
import { certificatesIn, type NodeTls } from "../peer/node-tls.ts";
import { KeyFiles } from "./key-files.ts";
import { KeyReplacement } from "./key-replacement.ts";
import { type KeyRound, KeyStep } from "./key-round.ts";

const { newAuthority, newKey, pemOf, saveAuthority, signNode } = await loadSigning();
const now = clock.wallTime();

interface Request {
  readonly key: string;
  readonly success?: readonly { request_put?: { key: string; value: string }; request_range?: { key: string } }[];
}

/** The machines take turns, so no comparison fails. */
class Site extends EtcdClient {
  readonly values = new Map<string, string>();
  readonly machines = new Map<string, ClusterNodeConfig>();

  static async of(...names: readonly string[]): Promise<Site> {
    const site = new Site({ urls: [], clock, tls: null });
    const authority = await newAuthority("cluster", "ecdsa", now);
    for (const name of names) await site.add(name, authority, String(authority.certificate));
    await site.start("a").begin();
    return site;
  }

  override async call(_: string, body: object): Promise<unknown> {
    const nodes = Array.from(this.machines.keys(), (name) => ({ name, hasLeft: false }));
    this.values.set(listKey, JSON.stringify({ log: "1", nodes }));
    const read = (key = ""): object => {
      const value = this.values.get(decoded(key).toString());
      return { kvs: value === undefined ? [] : [{ key, value: encoded(value), mod_revision: "1" }] };
    };
    const { key, success = [] } = body as Request;
    for (const { request_put: put } of success)
      if (put) this.values.set(String(decoded(put.key)), String(decoded(put.value)));
    const responses = success.map(({ request_range }) => ({ response_range: read(request_range?.key) }));
    return { ...read(key), header: {}, succeeded: true, responses };
  }

  get round(): KeyRound | null {
    return JSON.parse(this.values.get(keyRoundKey) ?? "null") as KeyRound | null;
  }

  /** Only the machine `a` is a node, because RSA keys are slow to generate. */
  async add(name: string, authority: Authority, trusted: string): Promise<void> {
    const data_dir = temporaryFolder("keys");
    const [tls, key] = [clusterTlsOf(data_dir), await newKey("ecdsa")];
    saveAuthority(clusterCaFolderOf(data_dir), "cluster", authority);
    writeFileSync(tls.ca_file, trusted);
    writeFileSync(tls.key_file, pemOf(key));
    writeFileSync(tls.cert_file, String(await signNode(authority, { name, key, now })));
    const cluster = { nodes: ["a", "z"], node: name, witness: name !== "a", tls };
    this.machines.set(name, createConfig({ data_dir, durability: "quorum", cluster }) as ClusterNodeConfig);
  }

  configOf(name: string): ClusterNodeConfig {
    return this.machines.get(name) ?? assert.fail();
  }

  tlsOf(name: string): NodeTls {
    return readClusterTls(this.configOf(name).cluster) ?? assert.fail();
  }

  start(name: string): KeyReplacement {
    const parts = { clock, logger: silentLogger, isStopping: () => false, etcd: { useTls: async () => {} } };
    return new KeyReplacement({ ...parts, name, config: this.configOf(name), tls: this.tlsOf(name), client: this });
  }

  /** Restarts each machine before each of its steps, and checks after each step that all machines trust each other. */
  async run(isDone = (): boolean => this.round === null): Promise<boolean> {
    const names = [...this.machines.keys()];
    for (let turn = 0; turn < 12 * names.length && !isDone(); turn++) {
      await this.start(names[turn % names.length] ?? "").advance();
      const all = names.map((name) => this.tlsOf(name));
      assert.ok(all.every((one) => all.every((other) => trusts(one, other))));
    }
    return isDone();
  }
}

function trusts({ ca }: NodeTls, { cert }: NodeTls): boolean {
  return certificatesIn(ca).some(({ publicKey }) => certificatesIn(cert)[0]?.verify(publicKey));
}

// In these steps, the machines differ in the CAs that they use.
for (const name of ["trust", "present", "revoke"] as const) {
  const step = KeyStep[name];
  test(`a machine that fails during the step ${name} can be replaced, and is then not trusted`, async () => {
    using site = await Site.of("a", "b", "c");
    assert.ok(await site.run(() => site.round?.machines["b"]?.step === step));
    const lost = site.tlsOf("b");
    site.machines.delete("b");
    await site.start("a").begin();
    // The new machine joins before the certificates are issued, or after the node has switched to its certificate.
    if (name === "present") assert.ok(await site.run(() => site.round?.machines["a"]?.step === step));
    await site.add("d", readAuthority(clusterCaFolderOf(site.configOf("a").data_dir)), site.tlsOf("a").ca);
    assert.ok(await site.run());
    for (const each of site.machines.keys()) assert.ok(!trusts(site.tlsOf(each), lost));
  });
}

test("a transport key without a node's signature does not receive the new CA's key", async () => {
  using site = await Site.of("a", "b");
  await site.run(() => site.round?.machines["b"] !== undefined);
  site.values.set(keyRoundKey, JSON.stringify(site.round).replace(/"signature":"[^"]+/, '"signature":"'));
  assert.equal(await site.run(() => site.round?.authority !== undefined), false);
});

test("a CA without a node's signature is not trusted", async () => {
  using site = await Site.of("a", "b");
  const before = site.tlsOf("a");
  await site.run(() => site.round?.authority !== undefined);
  site.values.set(keyRoundKey, JSON.stringify(site.round).replace(/"signature":"[^"]+/, '"signature":"'));
  assert.deepEqual([await site.run(), site.tlsOf("a")], [false, before]);
});

test("a start completes the key files after an interruption between the certificate and its key", async () => {
  using site = await Site.of("a");
  const config = site.configOf("a");
  const { key_file } = clusterTlsOf(config.data_dir);
  rmSync(key_file);
  mkdirSync(key_file);
  assert.throws(() => new KeyFiles(config).install({ ca: "new CA", cert: "new certificate", key: "new key" }));
  rmSync(key_file, { recursive: true });
  new KeyFiles(config).finishInstall();
  assert.equal(readFileSync(key_file, "utf8"), "new key");
});
