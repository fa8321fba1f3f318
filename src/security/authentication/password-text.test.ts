import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { finishNow } from "../../foundation/base/mod.ts";
import { parseEntry } from "./password-entry.ts";
import { parseLine, userNameProblem } from "./password-line.ts";
import { parsePasswords, type PasswordFormat, withoutUser, withUser } from "./password-text.ts";
import type { PasswordUsers } from "./password-users.ts";

const stored = "sha256,MDEyMzQ1Njc4OWFi,AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
const parsed = parseEntry(stored);
const entry = "entry" in parsed ? parsed.entry : assert.fail(parsed.wrong);

// Written by mosquitto_passwd of mosquitto 2.0: the password is "secret".
const ofMosquitto =
  "$7$101$Geo4Gq4vY2xNyanX$U+4nSf8WEqcwrOgZzi69hj6FuT4hpxLjKGZUZiBjldULMB4K09sCK8XU8UPvdaefxC5/GDBMlQ9OTgpJKJN39A==";

function read(text: string, format?: PasswordFormat): PasswordUsers {
  return finishNow(parsePasswords(text, "passwords", format));
}

function namesIn(text: string): string[] {
  const users = read(text);
  return Array.from({ length: users.size }, (_, index) => users.pick(index)?.userName ?? "");
}

describe("a password file", () => {
  it("has a user in each line, and may have comments, blank lines and Windows line ends", () => {
    assert.deepEqual(namesIn(`# people\r\n\r\nann:${stored}\r\nbob:${stored}\n`), ["ann", "bob"]);
  });

  it("may be empty", () => {
    assert.equal(read("").size, 0);
  });

  it("splits a line at its last colon, so that a user name may have colons", () => {
    const line = parseLine(`tenant:ann:${stored}`);
    assert.equal(line.kind === "user" ? line.userName : line.kind, "tenant:ann");
  });

  it("names the line that is malformed and shows nothing of it", () => {
    const secret = "ann:sha256,c2VjcmV0,c2VjcmV0";
    assert.throws(() => read(`# people\nbob:${stored}\n${secret}\n`), {
      code: "file_malformed",
      message: "passwords: line 3: the salt has 6 bytes, expected at least 12",
    });
  });

  for (const line of ["ann", `:${stored}`, "ann:password"]) {
    it(`refuses the line ${JSON.stringify(line.slice(0, 20))}`, () => {
      assert.throws(() => read(line), { code: "file_malformed" });
    });
  }

  it("rejects a duplicate user", () => {
    assert.throws(() => read(`ann:${stored}\nann:${stored}\n`), {
      message: "passwords: line 2: duplicate user name",
    });
  });

  it("takes a new user at its end, also after a last line without line end", () => {
    assert.equal(withUser(`ann:${stored}`, "bob", entry), `ann:${stored}\nbob:${stored}\n`);
  });

  it("keeps comments, order and the other users when a password changes", () => {
    const text = `# people\nann:sha512,x\n\nbob:${stored}\n`.replace("sha512,x", stored);
    assert.equal(withUser(text, "ann", entry), text);
  });

  it("loses only the line of the removed user", () => {
    assert.equal(withoutUser(`# people\nann:${stored}\nbob:${stored}\n`, "ann"), `# people\nbob:${stored}\n`);
  });

  it("says so when the user to remove is not in it", () => {
    assert.equal(withoutUser(`ann:${stored}\n`, "bob"), null);
  });

  it("rejects names that it could not read back", () => {
    for (const name of ["", " ann", "ann ", "#ann", "a\nb", "a\u0000b", "Jos\ufffd", "\ud800"]) {
      assert.notEqual(userNameProblem(name), null, name);
    }
    for (const name of ["ann", "tenant:ann", "a b", "安", "a#b"]) assert.equal(userNameProblem(name), null);
  });
});

describe("a password file of mosquitto", () => {
  it("is recognised and read as there: blanks around names, lines without a colon, the last line of a user", () => {
    const other = `$6$MDEyMzQ1Njc4OWFi$${Buffer.alloc(64).toString("base64")}`;
    const users = read(`no user\nann:${other}\nann:${ofMosquitto}\n  bob  :  ${ofMosquitto}  \ncarl:\n:${other}\n`);
    assert.equal(users.size, 2);
    assert.deepEqual([users.get("ann")?.hashing.kind, users.get("bob")?.hashing.kind], ["pbkdf2", "pbkdf2"]);
    assert.equal(users.get("carl"), null);
  });

  it("may get users by akasa insert-password, and lose some", () => {
    const text = withUser(`ann:${ofMosquitto}\nbob:${ofMosquitto}\nann:${ofMosquitto}\n`, "ann", entry);
    assert.equal(text, `bob:${ofMosquitto}\nann:${stored}\n`);
    assert.deepEqual(namesIn(text), ["bob", "ann"]);
    const mixed = withUser(`bob:${ofMosquitto}\n`, "ann", entry);
    assert.deepEqual(namesIn(mixed), ["bob", "ann"]);
    assert.equal(withoutUser(mixed, "bob"), `ann:${stored}\n`);
  });

  it("is named if the configuration says that it is ours", () => {
    const message = /line 1: this is a line of mosquitto_passwd: set format to mosquitto/;
    assert.throws(() => read(`ann:${ofMosquitto}`, "akasa"), message);
  });
});
