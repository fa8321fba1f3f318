import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, content, initial, user } from "../../../../test/fixtures/cluster/configuration-cluster.ts";
import { accessFile, KeySpace, usersFile } from "../../../../test/fixtures/cluster/simulated-configuration.ts";
import { saveDocuments } from "./document-store.ts";

test("nodes that start with different files keep them, and report the drift", async () => {
  const cluster = await Cluster.of({ b: { users: "own:1\nann:2\n", access: "own" } });
  assert.deepEqual(await cluster.drift(), ["b access", "b users"]);
  await cluster.change("a", usersFile, user("ann", null));
  await cluster.change("a", accessFile, content("new"));
  assert.deepEqual(cluster.contents("users"), ["bob:1\n", "own:1\n", "bob:1\n"]);
  assert.equal(cluster.disk("b").files.get("access"), "new");
  assert.equal(cluster.disk("b").files.get("access.kept"), "own");
});

test("a user that only another node has can be removed", async () => {
  const cluster = await Cluster.of({ b: { users: "own:1\n" } });
  const remove = async (name: string): Promise<boolean> =>
    (await cluster.finish(cluster.on("a").removeElsewhere(usersFile, name))).isRemoved;
  assert.deepEqual([await remove("unknown"), await remove("own")], [false, true]);
  assert.equal(cluster.contents("users")[1], "");
});

test("a BOM, line endings, comments and the order of users are not drift", async () => {
  const cluster = await Cluster.of({ b: { users: "\uFEFF# b\r\nbob:1\r\nann:1", access: "\uFEFFinitial\r\n" } });
  assert.deepEqual(await cluster.drift(), []);
});

test("a node with a read-only file is named and reported, and rejects changes itself", async () => {
  const cluster = await Cluster.of();
  cluster.disk("c").isReadOnly = true;
  assert.deepEqual(await cluster.change("a", usersFile, user("ann", null)), ["c"]);
  assert.deepEqual(await cluster.drift(), ["c users"]);
  await assert.rejects(cluster.change("c", usersFile, user("bob", null)), /read-only; nothing was changed/);
  cluster.disk("c").files.set("users", "bob:1\n");
  assert.deepEqual(await cluster.drift(), []);
});

test("concurrent edits of one file each see the result of the others", async () => {
  const cluster = await Cluster.of();
  const append = (node: string): Promise<unknown> =>
    cluster.on(node).change(accessFile, async () => content(`${cluster.disk(node).files.get("access")} ${node}`));
  await cluster.finish(Promise.all(["a", "b", "c", "a"].map(append)));
  for (const text of cluster.contents("access")) assert.equal(text?.split(" ").toSorted().join(), "a,a,b,c,initial");
});

test("a commit whose response is lost succeeds once", async () => {
  const cluster = await Cluster.of();
  let edits = 0;
  cluster.lostResponses = 1;
  await cluster.finish(cluster.on("a").change(accessFile, async () => content(`edit ${++edits}`)));
  assert.deepEqual(cluster.contents("access"), ["edit 1", "edit 1", "edit 1"]);
});

test("a restart keeps a manual edit, but replaces an old copy", async () => {
  const cluster = await Cluster.of();
  await cluster.change("a", usersFile, user("ann", null));
  await cluster.change("a", accessFile, content("new"));
  const restartWith = async (files: Readonly<Record<string, string>>): Promise<unknown> => {
    cluster.stop("c");
    for (const [path, text] of Object.entries(files)) cluster.disk("c").files.set(path, text);
    await cluster.start("c");
    return Object.fromEntries(Object.keys(files).map((path) => [path, cluster.disk("c").files.get(path)]));
  };
  const edited = { users: "ann:2\n", access: "edited" };
  assert.deepEqual(await restartWith(edited), edited);
  assert.deepEqual(await restartWith(initial), { users: "bob:1\n", access: "new" });
});

test("a new node does not revert an edit that was made on all nodes", async () => {
  const cluster = await Cluster.of();
  await cluster.change("a", usersFile, user("eve", "1"));
  await cluster.change("a", usersFile, user("ann", null));
  await cluster.change("a", accessFile, content("new"));
  for (const { files } of cluster.disks.values()) files.set("users", "bob:1\n").set("access", "edited");
  assert.deepEqual(await cluster.drift(), []);
  await cluster.start("d", { users: "ann:1\nbob:1\neve:1\n", access: "edited" });
  assert.deepEqual([cluster.contents("users")[3], cluster.contents("access")[3]], ["bob:1\n", "edited"]);
});

test("an added key does not remove other keys with the same name", async () => {
  const cluster = await Cluster.of({ b: { users: "ann:b\n" } });
  await cluster.change("a", usersFile, { kind: "entries", entries: [{ name: "ann", lines: ["ann:2"], adds: true }] });
  assert.equal(cluster.contents("users")[1], "ann:b\nann:2\n");
});

test("a change to one of 100,000 users writes only that user to etcd", async () => {
  const cluster = new Cluster();
  await cluster.start("a");
  const entries = Array.from({ length: 100_000 }, (_, at) => ({ name: `u${at}`, lines: [`u${at}:1`] }));
  await cluster.change("a", usersFile, { kind: "entries", entries });
  const before = new Set(cluster.keys.entries.values());
  await cluster.change("a", usersFile, user("u7", null));
  const written = [...cluster.keys.entries.values()].filter((entry) => !before.has(entry));
  assert.ok(written.reduce((sum, { value }) => sum + value.length, 0) < 2000);
  await cluster.start("b");
  assert.equal(cluster.contents("users")[1]?.split("\n").length, 100_002);
});

test("etcd keeps only the current version, and a change beyond the size limit is rejected", async () => {
  const cluster = new Cluster();
  cluster.quotaBytes = 8 * 2 ** 20;
  await cluster.start("a");
  for (const letter of "abc") await cluster.change("a", accessFile, content(letter.repeat(400_000)));
  for (let at = 0; at < 100; at++) await cluster.change("a", usersFile, user(`u${at}`, "1"));
  assert.ok(cluster.keys.entries.size < 20);
  await assert.rejects(cluster.change("a", accessFile, content("d".repeat(600_000))), /the limit is 512 KiB/);
  assert.equal(cluster.contents("access")[0], "c".repeat(400_000));
});

test("a node writes neither a file that it has not configured nor a line for another user", async () => {
  const cluster = await Cluster.of();
  await cluster.change("a", { id: "../other", path: "../other" }, content("x"));
  assert.ok(!cluster.disk("b").files.has("../other"));
  assert.deepEqual(await cluster.change("a", usersFile, user("eve", "1\nroot:1")), ["a", "b", "c"]);
  assert.equal(cluster.contents("users")[1], initial.users);
});

test("a recovered cluster still updates a node that has missed a change", async () => {
  const cluster = await Cluster.of();
  cluster.stop("c");
  assert.deepEqual(await cluster.change("a", usersFile, user("ann", null)), ["c"]);
  await cluster.change("a", accessFile, content("x".repeat(2 ** 21)));
  for (const node of ["a", "b"]) cluster.stop(node);
  const write = await saveDocuments({ call: async (path, body) => cluster.keys.handle(path, body) });
  cluster.keys = new KeySpace();
  await write();
  await cluster.start("c");
  assert.deepEqual([cluster.contents("users")[2], cluster.contents("access")[2]?.length], ["bob:1\n", 2 ** 21]);
});
