import assert from "node:assert/strict";
import { it } from "node:test";
import { loadConfig } from "./load-config.ts";

it("keeps tenant names that look like numbers or booleans as they are written", () => {
  const { config } = loadConfig({ text: "tenants: { 007: {}, 7: {}, 1.0: {}, 0x1F: {}, 1e3: {}, True: {} }", env: {} });
  assert.deepEqual(new Set(Object.keys(config.tenants)), new Set(["007", "7", "1.0", "0x1F", "1e3", "True"]));
});

it("refuses an empty or numeric tenant instead of guessing, and accepts null", () => {
  const load = (value: string): unknown =>
    loadConfig({ text: `listeners:\n  mqtt:\n    tenant:${value}\n    addr: 127.0.0.1:0\n`, env: {} });
  for (const value of ["", " # acme", ' ""', " 007"]) assert.throws(() => load(value), /line 3.*tenant/, value);
  assert.throws(() => loadConfig({ env: { AKASA_LISTENERS_MQTT_TENANT: "" } }), /write null for no tenant/);
  assert.doesNotThrow(() => load(" null"));
});
