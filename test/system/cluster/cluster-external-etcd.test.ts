import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../../src/foundation/base/mod.ts";
import { EtcdClient, fenceOperation, NodeLog } from "../../../src/server/cluster/mod.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { type ClusterSite, eventually, oneMachine, startEtcd, TestCluster } from "./cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

const root = { name: "root", password: "test password" };

/** A client that writes the log by hand, and whose watches lose every response that contains `lost`. */
class TestClient extends EtcdClient {
  lost: string | null = null;

  constructor({ etcd }: ClusterSite, login: typeof root | null = root) {
    super({ urls: [`http://${etcd}`], clock: systemClock, tls: null, login });
  }

  override stream(...[method, message, { onAnswer, onEnd }]: Parameters<EtcdClient["stream"]>) {
    const filter = (answer: Buffer<ArrayBuffer>): void =>
      this.lost !== null && answer.includes(this.lost) ? undefined : onAnswer(answer);
    return super.stream(method, message, { onAnswer: filter, onEnd });
  }

  /** Returns etcd's revision after the request. */
  async send(path: string, body: object = {}): Promise<number> {
    return Number(((await this.call(`/v3/${path}`, body, 30_000)) as { header: { revision: string } }).header.revision);
  }

  append(node: number, text: string): Promise<number> {
    return this.send("kv/put", { key: btoa(`akasa/log/${node}`), value: btoa(`\x01${text}`) });
  }

  async fence(node: number): Promise<number> {
    return this.send("kv/txn", { success: [await fenceOperation(this, `akasa/log/${node}`)] });
  }

  /** Writes a key outside the log. */
  touch(): Promise<number> {
    return this.send("kv/put", { key: btoa("other") });
  }

  async compact(): Promise<void> {
    await this.touch();
    await this.send("kv/compaction", { revision: await this.touch() });
  }

  async requireLogin(): Promise<void> {
    await this.send("auth/user/add", root);
    await this.send("auth/role/add", { name: "root" });
    await this.send("auth/user/grant", { user: "root", role: "root" });
    await this.send("auth/enable");
  }
}

async function runEtcd(stack: AsyncDisposableStack, ...flags: readonly string[]): Promise<ClusterSite> {
  const site = await oneMachine(0);
  const etcd = startEtcd({ ...site, at: (_, argv) => [...argv, ...flags] }, temporaryFolder("etcd"));
  stack.defer(() => etcd.stop("SIGKILL"));
  await eventually(async () => assert.ok((await fetch(`http://${site.etcd}/health`)).ok));
  return site;
}

/** Returns a growing list of the records after a position, and of the reason why the log was lost. */
function follow(stack: AsyncDisposableStack, client: EtcdClient, after: number): readonly string[] {
  const log = new NodeLog({ client, node: 9, clock: systemClock });
  stack.defer(() => log.close());
  const seen: string[] = [];
  log.follow(after, {
    onRecord: ({ bytes }) => void seen.push(bytes.toString() || "fence"),
    onLost: (reason) => void seen.push(reason),
  });
  return seen;
}

function expectSeen(seen: readonly string[], pattern: RegExp): Promise<void> {
  return eventually(() => assert.match(seen.join(), pattern));
}

const slow = { within: 200_000 };

scenario(
  "a node applies nothing after a record that its watch has lost, and can read the record again",
  async () => {
    await using stack = new AsyncDisposableStack();
    const client = stack.use(new TestClient(await runEtcd(stack)));
    await client.touch();
    const first = await client.append(0, "first");
    const seen = follow(stack, client, 0);
    await expectSeen(seen, /^first$/);
    client.lost = "second";
    await client.append(1, "second");
    await client.append(0, "third");
    await expectSeen(seen, /^first,etcd's watch has skipped log records[^,]*$/);
    client.lost = null;
    await expectSeen(follow(stack, client, first), /^second,third$/);
  },
  slow,
);

scenario(
  "a compaction stops only the nodes that lack a compacted record, even behind fences",
  async () => {
    await using stack = new AsyncDisposableStack();
    const client = stack.use(new TestClient(await runEtcd(stack)));
    const [stale, current] = [await client.append(0, "first"), await client.append(1, "second")];
    await client.fence(1);
    await client.fence(1);
    await client.compact();
    await client.append(1, "third");
    await expectSeen(follow(stack, client, current), /^fence,third$/);
    for (const position of [0, stale]) await expectSeen(follow(stack, client, position), /^[^,]*have been compacted$/);
  },
  slow,
);

scenario(
  "the records that were in flight when all nodes crashed are applied in order after a compaction",
  async () => {
    await using stack = new AsyncDisposableStack();
    const client = stack.use(new TestClient(await runEtcd(stack)));
    await client.touch();
    const logs = [0, 1].map((node) => new NodeLog({ client, node, clock: systemClock }));
    for (const log of logs) stack.defer(() => log.close());
    const append = async (node: number, text: string): Promise<number> => {
      const log = logs[node] ?? assert.fail();
      assert.equal(await log.append(Buffer.from(text), () => {}), "safe");
      return log.end();
    };
    const [stale, current] = [await append(0, "first"), await append(1, "second")];
    await append(1, "third");
    await append(0, "fourth");
    await client.compact();
    await client.fence(0);
    await expectSeen(follow(stack, client, current), /^third,fourth,fence$/);
    await expectSeen(follow(stack, client, stale), /^[^,]*have been compacted$/);
  },
  slow,
);

scenario(
  "an etcd without its JSON gateway is reported with the flag that enables it",
  async () => {
    await using stack = new AsyncDisposableStack();
    const client = stack.use(new TestClient(await runEtcd(stack, "--enable-grpc-gateway=false")));
    await assert.rejects(client.touch(), /no etcd JSON gateway.*--enable-grpc-gateway=true/);
  },
  slow,
);

scenario(
  "a missing or wrong etcd password is reported, and a revoked token is replaced",
  async () => {
    await using stack = new AsyncDisposableStack();
    const site = await runEtcd(stack, "--bcrypt-cost=4");
    const client = stack.use(new TestClient(site));
    await client.requireLogin();
    await assert.rejects(stack.use(new TestClient(site, null)).touch(), /set cluster.etcd_user/);
    await assert.rejects(stack.use(new TestClient(site, { ...root, password: "x" })).touch(), /authentication failed/);
    await client.send("auth/user/changepw", root);
    const seen = follow(stack, client, 0);
    await client.append(0, "first");
    await expectSeen(seen, /^first$/);
  },
  slow,
);

scenario(
  "a new cluster starts on an etcd that has compacted its earlier history",
  async () => {
    const site = await oneMachine(2);
    await using cluster = await TestCluster.start(site, 10);
    using etcd = new TestClient(site, null);
    await cluster.inTime(async () => {
      await Promise.all(cluster.nodes.map(({ process }) => process.stop()));
      await etcd.send("kv/deleterange", { key: btoa("akasa/"), range_end: btoa("akasa0") });
      await etcd.compact();
      for (const node of [0, 1]) cluster.deleteData(node);
      await Promise.all([cluster.startNode(0), cluster.startNode(1)]);
      await using writer = await cluster.client(0);
      await writer.client.publishAsync("new", "value", { qos: 1, retain: true });
      await using reader = await cluster.client(1);
      await reader.client.subscribeAsync("new", { qos: 1 });
      assert.equal((await reader.next()).text, "value");
    });
  },
  slow,
);

scenario(
  "a stopped cluster restarts on an etcd that requires a password and has compacted its history",
  async () => {
    const site = await oneMachine(2);
    const file = join(temporaryFolder("etcd-password"), "password");
    writeFileSync(file, `${root.password}\n`);
    const env = [
      "env",
      "ETCD_BCRYPT_COST=4",
      "AKASA_CLUSTER_ETCD_USER=root",
      `AKASA_CLUSTER_ETCD_PASSWORD_FILE=${file}`,
    ];
    await using cluster = await TestCluster.start({ ...site, at: (_, argv) => [...env, ...argv] }, 10);
    using etcd = new TestClient(site);
    await cluster.inTime(async () => {
      await etcd.requireLogin();
      const { client } = await cluster.client(0);
      await client.publishAsync("kept", "value", { qos: 1, retain: true });
      await client.endAsync();
      await Promise.all(cluster.nodes.map(({ process }) => process.stop()));
      await etcd.compact();
      await Promise.all([cluster.startNode(0), cluster.startNode(1)]);
      await using reader = await cluster.client(1);
      await reader.client.subscribeAsync("kept", { qos: 1 });
      assert.equal((await reader.next()).text, "value");
    });
  },
  slow,
);
