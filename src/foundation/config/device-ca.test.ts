import assert from "node:assert/strict";
import { test } from "node:test";
import { mutualTlsKeysOf } from "./device-ca.ts";
import { createConfig } from "./load-config.ts";

test("a listener that trusts the device CA must read its revocations", () => {
  const mqtts = { addr: "127.0.0.1:0", cert_file: "c", key_file: "k", ...mutualTlsKeysOf("data") };
  assert.doesNotThrow(() => createConfig({ data_dir: "data", listeners: { mqtts } }));
  const listeners = { mqtts: { ...mqtts, revoked_file: null } };
  assert.throws(() => createConfig({ data_dir: "data", listeners }), /revoked_file: expected .*device-ca/);
});
