import assert from "node:assert/strict";
import { it } from "node:test";
import { createConfig } from "../../foundation/config/mod.ts";
import { withoutSecrets } from "./without-secrets.ts";

it("a configuration that is shown has no secret in it, and everything else", () => {
  const config = createConfig({
    max_sessions: 7,
    auth: { enable: true, password_file: "passwords" },
    scram_users: { ann: { hashed_password: "5ec4e7", iterations: 4096, salt: "5ec4e7" } },
    durability: "quorum",
    cluster: { nodes: ["127.0.0.1:1", "127.0.0.1:2"], etcd: ["http://root:a@5ec4e7@127.0.0.1:2379"] },
    authenticators: [{ http: { url: "https://auth.example/5ec4e7" } }],
    hooks: [
      { module: "./own.js", options: { token: "5ec4e7" } },
      { module: "akasa:presence", options: { topic: "on" } },
    ],
  });
  const shown = withoutSecrets(config);
  const text = JSON.stringify(shown);
  assert.doesNotMatch(text, /5ec4e7/);
  assert.match(text, /"max_sessions":7/);
  assert.match(text, /"etcd":\["http:\/\/\*\*\*@127\.0\.0\.1:2379"\]/);
  assert.match(text, /"password_file":"passwords"/);
  assert.match(text, /"scram_users":\{"ann":"\*\*\*"\}/);
  assert.match(text, /"options":\{"topic":"on"\}/);
});

it("the API does not show the arguments of dns_command", () => {
  const directory = "https://127.0.0.1:9/dir";
  const config = createConfig({ acme: { domains: ["a.test"], directory, dns_command: ["update", "CANARY"] } });
  assert.doesNotMatch(JSON.stringify(withoutSecrets(config)), /CANARY/);
});
