import assert from "node:assert/strict";
import { test } from "node:test";
import type { EtcdProgram } from "./etcd-programs.ts";
import { type PeerVersion, programForFounder, programForMember } from "./version-choice.ts";

function installed(...minors: number[]): EtcdProgram[] {
  return minors.map((minor) => ({ path: "etcd", version: `3.${minor}.0`, minor }));
}

const all = installed(4, 5, 6, 7, 8);
const noData = { server: null, cluster: null };
const member = (server: number, cluster: number | null = server): PeerVersion => ({ kind: "member", server, cluster });

test("a member runs the version of its cluster although newer versions are installed", () => {
  assert.equal(programForMember(all, { server: null, cluster: 4 }, []).minor, 4);
  assert.equal(programForMember(all, noData, [member(6, 5), member(5)]).minor, 5);
  assert.equal(programForMember(all, noData, [member(7, null)]).minor, 7);
});

test("an upgraded member keeps its version while the upgrade is incomplete", () => {
  assert.equal(programForMember(all, { server: 5, cluster: 4 }, [member(4)]).minor, 5);
});

test("a member that was restored from before an upgrade runs the new version", () => {
  assert.equal(programForMember(all, { server: 4, cluster: 4 }, [member(7)]).minor, 7);
  assert.equal(programForMember(all, { server: 7, cluster: 7 }, [member(4)]).minor, 7);
});

test("the next minor version replaces a version that is no longer installed", () => {
  assert.equal(programForMember(installed(5, 7), { server: 4, cluster: 4 }, [member(4)]).minor, 5);
});

test("a version that is too old or too new for the cluster is refused", () => {
  assert.throws(() => programForMember(installed(6, 7), noData, [member(4)]), /uses etcd 3\.4/);
  assert.throws(() => programForMember(installed(6), { server: 5, cluster: 4 }, []), /uses etcd 3\.5/);
  assert.throws(() => programForMember(installed(4), noData, [member(7)]), /uses etcd 3\.7/);
  assert.throws(() => programForMember(all, { server: 7, cluster: null }, [member(4)]), /other members run 3\.4/);
});

test("a new cluster uses the newest tested version that all of its nodes have", () => {
  assert.equal(programForFounder(all, []).minor, 7);
  assert.equal(programForFounder(all, [{ kind: "empty", installed: [4, 5] }]).minor, 5);
  assert.throws(
    () => programForFounder(installed(7), [{ kind: "empty", installed: [4] }]),
    /no etcd version in common/,
  );
});
