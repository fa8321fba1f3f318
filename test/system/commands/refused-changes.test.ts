// Commands stop before they lose acknowledged messages or end a restriction.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { startTestApi } from "../../kit/api-under-test.ts";
import { CommandFolder } from "../kit/command-folder.ts";
import { scenario } from "../kit/scenario.ts";

/** A database of mosquitto 2.0 with a QoS 1 message for the client `b`, which has no session to import. */
function databaseWithLeftMessage(): Buffer {
  const chunk = (kind: number, content: Buffer): Buffer[] => [
    Buffer.of(0, 0, 0, kind, 0, 0, 0, content.length),
    content,
  ];
  const message = Buffer.from(`${"\0".repeat(27)}\u0001\0\0\u0001\0t`);
  const queued = Buffer.from(`${"\0".repeat(11)}\u0001\u0001\v\0\u0001b`);
  const header = Buffer.from("\0\u00B5\0mosquitto db\0\0\0\0\0\0\0\u0006", "latin1");
  return Buffer.concat([header, ...chunk(2, message), ...chunk(3, queued)]);
}

scenario("init --yes does not agree to the loss of mosquitto's acknowledged messages", async () => {
  using folder = new CommandFolder();
  writeFileSync(join(folder.path, "mosquitto.db"), databaseWithLeftMessage());
  writeFileSync(join(folder.path, "old.conf"), `persistence true\npersistence_location ${folder.path}/\n`);
  const { errors } = await folder.attempt("init", "--from-mosquitto", "old.conf", "--yes");
  assert.match(errors, /nothing was written.*--allow-message-loss/);
  assert.equal(existsSync(join(folder.path, "akasa.yaml")), false);
});

scenario("a restore stops if it cannot write the bans of a cluster", async () => {
  using folder = new CommandFolder();
  const config = { text: "", values: { bans_file: join(folder.path, "outside") }, edits: [] };
  const contents = { config, folders: [], clusterBans: "user eve\n", hasStore: false, omissions: [] };
  const lines = [
    { kind: "akasa-backup", version: 1 },
    { kind: "manifest", akasa: "0.6.0", createdAt: "2026-01-01T00:00:00Z", ...contents },
    { kind: "end" },
  ];
  writeFileSync(join(folder.path, "backup"), gzipSync(lines.map((line) => `${JSON.stringify(line)}\n`).join("")));
  assert.match((await folder.attempt("restore", "backup", "restored")).errors, /need a bans_file inside/);
});

for (const [kind, rules, cause] of [
  ["whose deny rules they would override", "allow all open\ndeny all locks/#\n", /could override deny rules/],
  ["in the format of mosquitto", "topic readwrite open\n", /has the format of mosquitto/],
] as const) {
  scenario(`the rules of EMQX are not added to an access file ${kind}`, async () => {
    using folder = new CommandFolder();
    const [file, password_file] = [join(folder.path, "access.acl"), join(folder.path, "passwords")];
    const rule = { type: "username", type_value: "ann", topic: "locks/1", action: "pub", access: "allow" };
    writeFileSync(file, rules);
    writeFileSync(password_file, "");
    writeFileSync(join(folder.path, "export"), JSON.stringify({ auth_mnesia: [], acl_mnesia: [rule] }));
    await using api = await startTestApi({ acl: { file }, auth: { enable: true, password_file } });
    const target = ["--url", api.admin.url, "--key", api.keys.admin];
    assert.match((await folder.attempt("users", "import", "export", "--yes", ...target)).errors, cause);
    assert.equal(readFileSync(file, "utf8"), rules);
  });
}
