import assert from "node:assert/strict";
import { test } from "node:test";
import { valueAt } from "../../../foundation/config/mod.ts";
import { isServiceLog, joinedValues } from "./joined-config.ts";

const node = { node: "[fd00::2]", member: "10.0.0.1:7000", nodes: [], dataDirectory: "/data" };

test("only listeners on the member's own address move to the new node's address", () => {
  const mqtt = ["10.0.0.1:1883", "10.0.0.100:1883", "[::]:1884"].map((addr) => ({ addr }));
  const { listeners } = joinedValues({ listeners: { mqtt } }, node);
  assert.deepEqual(listeners, { mqtt: mqtt.with(0, { addr: "[fd00::2]:1883" }) });
});

test("a new node inherits the cluster's settings, but not the member's bind address or bootstrap mode", () => {
  const cluster = { lease_seconds: 5, bind_address: "192.168.0.1", bootstrap: "majority" };
  const values = joinedValues({ cluster }, node);
  assert.deepEqual(
    Object.keys(cluster).map((key) => valueAt(values, ["cluster", key])),
    [5, undefined, undefined],
  );
});

test("only the packaged service keeps its log in the package's log directory", () => {
  const log = { key: ["log_to"], written: "/var/log/akasa/akasa.log" };
  assert.ok(isServiceLog(log, "/etc/akasa/akasa.yaml"));
  assert.ok(!isServiceLog(log, "/srv/akasa.yaml"));
  assert.ok(!isServiceLog({ ...log, written: "/srv/akasa.log" }, "/etc/akasa/akasa.yaml"));
});
