// Managed files: when they enter etcd, and what a node has when it starts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, content, initial, user } from "../../../../test/fixtures/cluster/configuration-cluster.ts";
import {
  accessFile,
  KeySpace,
  managedFiles,
  simpleLines,
  usersFile,
} from "../../../../test/fixtures/cluster/simulated-configuration.ts";
import type { DocumentFile } from "./document.ts";
import { saveDocuments } from "./document-store.ts";

type Files = Readonly<Record<string, string>>;

const nodes = ["a", "b", "c"];
const own = { users: "own:1\n", access: "open" };

/** A cluster that has not started yet, in which only node `a` has content. */
function planned(files: Files = initial): Cluster {
  const cluster = new Cluster();
  cluster.files = managedFiles;
  return cluster.format("a", files).format("b").format("c");
}

/** Like {@link planned}, with a flow. A node accepts a script only if it already has the same flow. */
function withFlow(flow: string | null): Cluster {
  const cluster = planned(flow === null ? initial : { ...initial, flow });
  const refusalOf = (next: Buffer): string | null => (next.includes("script") ? "has a script" : null);
  const file = { id: "flow", path: "flow", isManaged: true, isRemovable: true, isFlow: true, refusalOf };
  cluster.files = [...managedFiles, file];
  return cluster;
}

async function started(cluster: Cluster, order = nodes): Promise<Cluster> {
  for (const node of order) assert.equal(await cluster.start(node), null);
  await cluster.timeline.run(5000);
  return cluster;
}

/** 0.4.0 treats all files as deployed files. */
function upgraded(cluster: Cluster, files = managedFiles): Promise<Cluster> {
  cluster.files = files;
  return started(cluster);
}

function filesOf(cluster: Cluster, node: string): object {
  const { files } = cluster.disk(node);
  return { users: files.get("users"), access: files.get("access") };
}

/** The files with which a node starts on a new disk, or why it waits. */
async function replaced(cluster: Cluster, files: Files = {}, node = "c"): Promise<object | string> {
  return (await cluster.format(node, files).start(node)) ?? filesOf(cluster, node);
}

async function choose(cluster: Cluster, node: string): Promise<void> {
  for (const { file } of await cluster.on(node).unsettled())
    await cluster.finish(cluster.on(node).change(file, (local) => local.asImport()));
}

test("a replaced or added node loads all files from etcd while its peers are down", async () => {
  const cluster = await started(planned());
  for (const node of nodes) cluster.stop(node);
  for (const node of ["a", "d"]) assert.deepEqual(await replaced(cluster, {}, node), initial);
});

test("empty nodes that start first do not overwrite the node that has the files", async () => {
  const cluster = await started(await started(planned({}).format("c", initial), ["a", "b", "a"]), ["c"]);
  for (const node of nodes) assert.deepEqual(filesOf(cluster, node), initial);
});

test("the first node in the list waits for the node whose data created the cluster", async () => {
  const cluster = planned(own).format("b", initial);
  cluster.founder = "b";
  assert.match(String(await cluster.start("a")), /b may have the configuration/);
  assert.deepEqual(filesOf(await started(cluster, ["b", "a"]), "a"), initial);
});

test("the empty and the newly initialized nodes of a new cluster wait for the first node in the list", async () => {
  const cluster = planned().format("b", own);
  for (const node of ["b", "c"]) assert.match(String(await cluster.start(node)), /a may have the configuration/);
  assert.deepEqual(filesOf(await started(cluster), "b"), initial);
  assert.equal(cluster.disk("b").files.get("users.kept"), own.users);
});

for (const [kind, files] of Object.entries({ empty: {}, "newly initialized": own })) {
  test(`the ${kind} first node waits for the files of a later node that was a standalone broker`, async () => {
    const cluster = planned(files).format("c", initial);
    cluster.awaitsAll = cluster.disk("c").wasStandalone = true;
    for (const node of ["a", "b", "a"]) assert.match(String(await cluster.start(node)), /may have the configuration/);
    await started(cluster, ["c", "a", "b"]);
    for (const node of nodes) assert.deepEqual(filesOf(cluster, node), initial);
  });
}

test("a standalone broker that joins late keeps its files, and adds no users, until the operator chooses", async () => {
  const cluster = await started(planned({ access: "open" }).format("c", initial), ["a", "b"]);
  cluster.disk("c").wasStandalone = true;
  assert.match(String(await cluster.start("c")), /access differs from the cluster's file/);
  await cluster.timeline.run(5000);
  assert.deepEqual([filesOf(cluster, "a"), filesOf(cluster, "c")], [{ users: "", access: "open" }, initial]);
  cluster.disk("a").files.set("access", initial.access);
  await choose(cluster, "a");
  assert.deepEqual(filesOf(await started(cluster, ["c"]), "b"), initial);
});

test("a node that was initialized on its own adds no user to a cluster without users", async () => {
  const cluster = await started(planned({}));
  assert.deepEqual(await replaced(cluster, own, "d"), { users: "\n", access: "" });
});

test("a node with an old copy does not bring a removed user back", async () => {
  const cluster = await started(planned());
  await cluster.change("a", usersFile, user("ann", null));
  await cluster.change("a", accessFile, content("new"));
  assert.deepEqual(await replaced(cluster, initial), { users: "bob:1\n", access: "new" });
});

test("an edit on a stopped node stays as drift, and gets the changes that the node has missed", async () => {
  const cluster = await started(planned());
  cluster.stop("c");
  cluster.disk("c").files.set("users", own.users);
  await cluster.change("a", usersFile, user("eve", "1"));
  await started(cluster, ["c", "c"]);
  assert.equal(cluster.disk("c").files.get("users"), "own:1\neve:1\n");
  assert.deepEqual(await cluster.drift(), ["c users"]);
});

test("the same edit on all stopped nodes enters etcd", async () => {
  const cluster = await started(planned());
  for (const node of nodes) cluster.stop(node);
  for (const { files } of cluster.disks.values()) files.set("users", "\n").set("access", "stricter");
  assert.deepEqual(await replaced(await started(cluster)), { users: "", access: "stricter" });
});

test("a flow that is missing when a node starts is loaded again", async () => {
  const cluster = await started(withFlow("copy"));
  cluster.stop("a");
  cluster.disk("a").files.delete("flow");
  assert.deepEqual((await started(cluster, ["a"])).contents("flow"), ["copy", "copy", "copy"]);
});

test("a start loads the files that were emptied or lost", async () => {
  const cluster = await started(planned());
  cluster.stop("c");
  cluster.disk("c").files.set("users", "").delete("access");
  assert.deepEqual(filesOf(await started(cluster, ["c"]), "c"), initial);
});

test("a start replaces a copy from before an import", async () => {
  const cluster = await started(planned());
  cluster.disk("a").files.set("users", own.users).set("access", own.access);
  await choose(cluster, "a");
  cluster.stop("c");
  cluster.disk("c").files.set("users", initial.users).set("access", initial.access);
  assert.deepEqual(filesOf(await started(cluster, ["c"]), "c"), own);
});

test("files that are saved on a running node reach all nodes, including a node that is down", async () => {
  const cluster = await started(planned());
  cluster.stop("c");
  cluster.disk("b").files.set("users", own.users).set("access", own.access);
  await cluster.timeline.run(5000);
  await started(cluster, ["c"]);
  for (const node of nodes) assert.deepEqual(filesOf(cluster, node), own);
});

test("a saved user file keeps a concurrent removal on another node", async () => {
  const cluster = await started(planned());
  cluster.disk("b").files.set("users", `${initial.users}eve:1\n`);
  await cluster.change("a", usersFile, user("ann", null));
  await cluster.timeline.run(5000);
  assert.deepEqual(new Set(cluster.contents("users")), new Set(["bob:1\neve:1\n"]));
});

test("a flow is created, changed and removed by saving and deleting its file on any node", async () => {
  const cluster = await started(withFlow(null));
  for (const [node, text] of [
    ["b", "one"],
    ["a", "two"],
    ["c", undefined],
    ["a", "one"],
  ] as const) {
    if (text === undefined) cluster.disk(node).files.delete("flow");
    else cluster.disk(node).files.set("flow", text);
    await cluster.timeline.run(5000);
    assert.deepEqual(cluster.contents("flow"), [text, text, text]);
  }
});

test("the commit of a saved file never overwrites a later save", async () => {
  const cluster = await started(withFlow("first"));
  for (let delay = 100; delay < 3000; delay += 100) {
    cluster.disk("b").files.set("flow", `${delay}`);
    await cluster.timeline.run(delay);
    assert.equal(cluster.disk("b").files.get("flow"), `${delay}`);
  }
});

test("a flow that was added on a stopped node reaches all nodes", async () => {
  const cluster = await started(withFlow(null));
  cluster.stop("b");
  cluster.disk("b").files.set("flow", "copy");
  assert.deepEqual((await started(cluster, ["b"])).contents("flow"), ["copy", "copy", "copy"]);
});

test("an invalid file, an emptied file and a lost directory change no other node", async () => {
  const cluster = await started(withFlow("copy"));
  const { files } = cluster.disk("b");
  files.set("access", "invalid").set("users", "");
  for (const path of ["flow", "flow.state"]) files.delete(path);
  await cluster.timeline.run(5000);
  assert.deepEqual([filesOf(cluster, "a"), cluster.contents("flow")[0]], [initial, "copy"]);
});

for (const node of ["b", "c"]) {
  test(`a flow that only node b has does not block the replacement of node ${node}`, async () => {
    const cluster = await started(withFlow(null));
    cluster.disk("b").files.set("flow", "invalid");
    assert.deepEqual(await cluster.drift(), ["b flow"]);
    assert.deepEqual(await replaced(cluster, {}, node), initial);
  });
}

for (const [rule, outcome] of [
  ["limit", /^limit$/],
  ["invalid", /does not hold rule/],
] as const) {
  test(`a new node never serves without a rule that was added on one stopped node: ${rule}`, async () => {
    for (const owner of ["b", "c"]) {
      const cluster = planned();
      cluster.files = [...managedFiles, { id: "rule", path: "rule", isManaged: true, isRemovable: true }];
      (await started(cluster)).stop(owner);
      cluster.disk(owner).files.set("rule", rule);
      await started(cluster, [owner]);
      assert.match(String((await cluster.format("c").start("c")) ?? cluster.disk("c").files.get("rule")), outcome);
    }
  });
}

for (const flow of ["script", "invalid"]) {
  test(`a new node needs a copy of a flow that etcd cannot give it, whose paths may differ: ${flow}`, async () => {
    const cluster = await started(withFlow(flow), ["a"]);
    assert.match(String(await cluster.start("c")), /(?:cannot load|does not hold) flow/);
    assert.deepEqual(await replaced(cluster, { flow: `../${flow}` }), initial);
  });
}

test("a node keeps its own paths in the versions from etcd", async () => {
  const cluster = await started(planned());
  const localize = (next: Buffer): Buffer => Buffer.from(`../${next.toString()}`);
  cluster.files = managedFiles.map((file) => ({ ...file, localize }));
  assert.deepEqual(await replaced(cluster, { access: "../initial" }), { ...initial, access: "../initial" });
  assert.deepEqual(await cluster.change("a", accessFile, content("new")), []);
  assert.deepEqual(cluster.contents("access"), ["new", "new", "../new"]);
});

test("a node that cannot write its new files does not start", async () => {
  const cluster = (await started(planned())).format("c");
  cluster.disk("c").isReadOnly = true;
  assert.match(String(await cluster.start("c")), /cannot load users/);
});

test("invalid access rules stay out of etcd, and an empty node gets no users until they are corrected", async () => {
  const cluster = await started(planned({}).format("b", { ...initial, access: "invalid" }), ["a", "b"]);
  assert.deepEqual(filesOf(cluster, "a"), { users: "", access: "" });
  cluster.stop("b");
  cluster.disk("b").files.set("access", initial.access);
  assert.deepEqual(filesOf(await started(cluster, ["b"]), "a"), initial);
});

test("a file that is too large for etcd still takes changes, and a new node waits for a copy", async () => {
  const users = `ann:${"1".repeat(500_000)}\n`;
  const cluster = planned({ users });
  cluster.quotaBytes = 8 * 2 ** 20;
  await started(cluster, ["a"]);
  await cluster.change("a", usersFile, user("eve", "1"));
  assert.match(String(await cluster.start("c")), /does not hold users/);
  assert.deepEqual(await replaced(cluster, { users }), { users: `${users}eve:1\n`, access: "" });
});

test("an upgrade imports equal files with their earlier changes", async () => {
  const cluster = await Cluster.of();
  await cluster.change("a", usersFile, user("ann", null));
  assert.deepEqual(await replaced(await upgraded(cluster)), { ...initial, users: "bob:1\n" });
});

for (const [kind, files] of Object.entries({ different: own, empty: { users: "", access: "" } })) {
  test(`an upgrade keeps ${kind} files, and a new node waits, until the operator chooses`, async () => {
    const cluster = await upgraded(await Cluster.of({ a: files }));
    assert.deepEqual([filesOf(cluster, "a"), filesOf(cluster, "b")], [files, initial]);
    assert.match(String(await cluster.format("c").start("c")), /does not hold users, access/);
    await choose(cluster, "b");
    assert.deepEqual([filesOf(cluster, "a"), await replaced(cluster)], [initial, initial]);
  });
}

test("an upgrade keeps a file that was edited while its node was stopped", async () => {
  const cluster = await Cluster.of();
  cluster.stop("c");
  cluster.disk("c").files.set("access", "stricter");
  await started(await upgraded(cluster), ["c"]);
  assert.deepEqual(cluster.contents("access"), ["initial", "initial", "stricter"]);
});

test("an import does not change a deployed file", async () => {
  const cluster = await started(planned());
  cluster.files = [usersFile, accessFile];
  assert.deepEqual(await replaced(cluster, own), own);
});

test("the revocations of all nodes are united, and then cause no further commits", async () => {
  const revoked: DocumentFile = { ...usersFile, isManaged: true, lines: { ...simpleLines, onlyGrows: true } };
  const cluster = await upgraded(await Cluster.of({ b: { users: "own:1\npart of a line\n" } }), [revoked]);
  await replaced(cluster);
  for (const text of cluster.contents("users"))
    assert.equal(text?.match(/^\w+:/gm)?.toSorted().join(""), "ann:bob:own:");
  const before = new Map(cluster.keys.entries);
  await cluster.timeline.run(5000);
  assert.deepEqual(cluster.keys.entries, before);
});

for (const hasEtcd of [true, false]) {
  test(`a cluster that is recovered ${hasEtcd ? "with" : "without"} its etcd data fills a new node`, async () => {
    const cluster = await started(planned());
    for (const node of nodes) cluster.stop(node);
    const write = await saveDocuments({ call: async (path, body) => cluster.keys.handle(path, body) });
    cluster.keys = new KeySpace();
    await (hasEtcd ? write() : cluster.start("b"));
    assert.deepEqual(await replaced(cluster, own), initial);
  });
}
