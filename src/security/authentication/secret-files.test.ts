import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfig } from "../../foundation/config/mod.ts";
import { secretFilesOf } from "./secret-files.ts";

test("pre-shared keys that name users count as secrets of their listener's tenant", () => {
  const mqtts = { addr: "127.0.0.1:0", psk_file: "/keys", use_identity_as_username: "psk", tenant: "acme" } as const;
  assert.deepEqual(secretFilesOf(createConfig({ listeners: { mqtts } })), [
    { path: "/keys", format: "psk", tenant: "acme" },
  ]);
});
