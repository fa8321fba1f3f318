import assert from "node:assert/strict";
import { createHash, pbkdf2Sync } from "node:crypto";
import { test } from "node:test";

import { parseMosquittoLine } from "./mosquitto-line.ts";
import { matchesNow } from "./password-hash.ts";

const salt = Buffer.from("0123456789ab");
const sha512 = createHash("sha512").update("secret").update(salt).digest("base64");
const pbkdf2 = pbkdf2Sync("secret", salt, 101, 64, "sha512").toString("base64");

// printf secret | argon2 0123456789ab -id -t 2 -k 8192 -p 1 -l 64 -e
const argon2id =
  "$argon2id$v=19$m=8192,t=2,p=1$MDEyMzQ1Njc4OWFi$zSrBlwln+CJiIE+uueZE9Hlii4PHThStb4lc5T1sEry2zvV9jzhxEVIMir4a7nIW2gP1V4WKh2ai2HGxjJ8hxw";

for (const line of [
  `ann:$6$${salt.toString("base64")}$${sha512}`,
  `ann:$7$101$${salt.toString("base64")}$${pbkdf2}`,
  `ann:${argon2id}`,
]) {
  test(`a line of mosquitto_passwd with ${line.slice(4, 7)} is read`, async () => {
    const parsed = parseMosquittoLine(line);
    assert.ok(parsed.kind === "user");
    assert.equal(parsed.userName, "ann");
    assert.equal(matchesNow(Buffer.from("secret"), parsed.entry), true);
    assert.equal(matchesNow(Buffer.from("Secret"), parsed.entry), false);
  });
}

for (const [what, line] of [
  ["a password that is not hashed", "ann:hunter2"],
  ["another kind of hash", "ann:$2b$12$hunter2"],
  ["a part of Argon2id too few", "ann:$argon2id$v=19$hunter2$hunter2"],
  ["Argon2id that needs gigabytes", "ann:$argon2id$v=19$m=99999999,t=1,p=1$AAAA$AAAA"],
  ["a part too few", "ann:$7$AAAA$hunter2"],
  ["no iterations", "ann:$7$0$AAAA$AAAA"],
  ["a short hash", "ann:$6$AAAA$AAAA"],
] as const) {
  test(`a line with ${what} is malformed, and nothing of it is repeated`, () => {
    const parsed = parseMosquittoLine(line);
    assert.ok(parsed.kind === "malformed");
    assert.doesNotMatch(parsed.wrong, /hunter2|AAAA/);
  });
}

// printf secret | argon2 0123456789ab -id -t 2 -k 8192 -p 1 -l 16 -e
test("an Argon2id hash of another length is read, as other programs write it", () => {
  const parsed = parseMosquittoLine("ann:$argon2id$v=19$m=8192,t=2,p=1$MDEyMzQ1Njc4OWFi$wYwuZSljnO9tK9JQm6BBYQ");
  assert.ok(parsed.kind === "user");
  assert.equal(matchesNow(Buffer.from("secret"), parsed.entry), true);
  assert.equal(matchesNow(Buffer.from("Secret"), parsed.entry), false);
});

test("empty lines and comments say nothing", () => {
  assert.equal(parseMosquittoLine(" ").kind, "blank");
  assert.equal(parseMosquittoLine("# users").kind, "blank");
});
