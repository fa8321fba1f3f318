import assert from "node:assert/strict";
import { test } from "node:test";
import { type ConfigSettings, createConfig } from "../../../foundation/config/mod.ts";
import { settingsDriftIn } from "./drift.ts";
import { settingsDigests } from "./shared-settings.ts";

async function driftBetween(one: ConfigSettings, other: ConfigSettings, version = "1"): Promise<string[]> {
  const drift = settingsDriftIn([
    ["a", { version: "1", digests: await settingsDigests(createConfig(one)) }],
    ["b", { version, digests: await settingsDigests(createConfig(other)) }],
  ]);
  return [...new Set(drift.map(({ document }) => document))];
}

const mqtt = { addr: "127.0.0.1:1883" };

test("paths, addresses, limits and further listeners may differ between nodes", async () => {
  const listeners = { mqtt: { addr: "127.0.0.2:1884" }, ws: { addr: "127.0.0.2:8080" } };
  const other = { listeners, acl: { file: "/b/rules" }, max_connections: 5 };
  assert.deepEqual(await driftBetween({ listeners: { mqtt }, acl: { file: "/a/acl" } }, other), []);
});

test("access rules or a mount point on only one node are drift", async () => {
  const other = { listeners: { mqtt: { ...mqtt, mount_point: "a/" } }, acl: { file: "/a/acl" } };
  assert.deepEqual(await driftBetween({ listeners: { mqtt } }, other), ["settings/acl", "settings/listeners.mqtt"]);
});

test("settings are not compared between the versions of a rolling upgrade", async () => {
  assert.deepEqual(await driftBetween({}, { retain_available: false }, "2"), []);
});
