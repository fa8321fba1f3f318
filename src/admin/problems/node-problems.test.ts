import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterStatus } from "../../server/broker/mod.ts";
import { sharedProblemsOf, withOtherNodes } from "./node-problems.ts";

const reloadFailed = { kind: "reloadFailed", subject: "access file", since: 1 } as const;
const nodeDown = { kind: "nodeDown", subject: "c", since: 1 } as const;

function clusterWith(...problemsElsewhere: NonNullable<ClusterStatus["problemsElsewhere"]>): ClusterStatus {
  return { node: "a", problemsElsewhere } as Partial<ClusterStatus> as ClusterStatus;
}

test("a node shares neither counts nor the problems that every node finds", () => {
  assert.deepEqual(sharedProblemsOf([nodeDown, { ...reloadFailed, count: 3 }]), [reloadFailed]);
});

test("the same problem on two nodes is shown with each node", () => {
  const shown = withOtherNodes([nodeDown, reloadFailed], clusterWith({ ...reloadFailed, node: "b" }), undefined);
  assert.deepEqual(shown, [nodeDown, { ...reloadFailed, node: "a" }, { ...reloadFailed, node: "b" }]);
});

test("a problem that only a later version knows is omitted", () => {
  assert.deepEqual(withOtherNodes([], clusterWith({ ...reloadFailed, kind: "future", node: "b" }), undefined), []);
});

test("a tenant sees only its own problems on other nodes, and no node names", () => {
  const own = { kind: "publishDenied", subject: "meter", tenant: "acme", since: 1 } as const;
  const others = [own, { ...own, tenant: "other" }, reloadFailed].map((each) => Object.assign({ node: "b" }, each));
  assert.deepEqual(withOtherNodes([], clusterWith(...others), "acme"), [own]);
});

test("known problems displace neither a new kind nor a new cause, and the omitted problems are counted", () => {
  const losses = Array.from(
    { length: 70 },
    (_, since) => ({ kind: "publishDenied", subject: `t${since}`, since }) as const,
  );
  const shared = sharedProblemsOf([...losses, { kind: "workerDenied", subject: "worker", since: 0 }]);
  assert.deepEqual(
    shared.map(({ subject }) => subject),
    [...losses.slice(21).map(({ subject }) => subject), "worker", "21 more, which only their own node lists"],
  );
});

test("the problems of many tenants do not displace the node's own, and each tenant learns of its problem", () => {
  const losses = Array.from(
    { length: 70 },
    (_, at) => ({ kind: "publishDenied", subject: "", tenant: `t${at}`, since: 9 }) as const,
  );
  const shared = sharedProblemsOf([...losses, reloadFailed]);
  assert.ok(shared.some(({ subject }) => subject === reloadFailed.subject));
  assert.ok(losses.every(({ tenant }) => shared.some((problem) => problem.tenant === tenant)));
});
