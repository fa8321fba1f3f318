import assert from "node:assert/strict";
import fs, { chmodSync, readdirSync, readFileSync, readlinkSync, symlinkSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { beforeEach, describe, it } from "node:test";

import { StepCounter } from "../../../test/kit/count-work.ts";
import { assertMode, withLinks, withModes } from "../../../test/kit/posix-features.ts";
import { parseEntry } from "./password-entry.ts";
import { insertUser, listUsers, removeUser } from "./password-file.ts";
import { replaceFile } from "../../foundation/base/mod.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";

const stored = "sha256,MDEyMzQ1Njc4OWFi,AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
const parsed = parseEntry(stored);
const entry = "entry" in parsed ? parsed.entry : assert.fail(parsed.wrong);

describe("changing a password file", () => {
  let directory = "";
  let file = "";
  beforeEach(() => {
    directory = temporaryFolder("auth");
    file = join(directory, "passwords");
  });

  it("creates a file that only its owner can read", () => {
    insertUser(file, { userName: "ann", entry, mode: "create" });
    assert.equal(readFileSync(file, "utf8"), `ann:${stored}\n`);
    assertMode(file, 0o600);
  });

  it("does not create a file unless it is asked to", () => {
    assert.throws(() => insertUser(file, { userName: "ann", entry, mode: "change" }), { code: "file_missing" });
    assert.deepEqual(readdirSync(directory), []);
  });

  it("keeps the other users of an existing file, unless the file is to be replaced", () => {
    insertUser(file, { userName: "ann", entry, mode: "create" });
    assert.equal(insertUser(file, { userName: "bob", entry, mode: "create" }), 1);
    assert.equal(readFileSync(file, "utf8"), `ann:${stored}\nbob:${stored}\n`);
    assert.equal(insertUser(file, { userName: "carl", entry, mode: "replace" }), 0);
    assert.equal(readFileSync(file, "utf8"), `carl:${stored}\n`);
  });

  it("works on a system that cannot flush a folder, as Windows", (test) => {
    const flush = fs.fsyncSync;
    const folders = test.mock.method(fs, "fsyncSync", (descriptor: number) => {
      if (fs.fstatSync(descriptor).isDirectory()) throw Object.assign(new Error("EPERM"), { code: "EPERM" });
      flush(descriptor);
    });
    syncBuiltinESMExports();
    try {
      insertUser(file, { userName: "ann", entry, mode: "create" });
    } finally {
      folders.mock.restore();
      syncBuiltinESMExports();
    }
    assert.equal(folders.mock.callCount(), 2);
    assert.equal(readFileSync(file, "utf8"), `ann:${stored}\n`);
  });

  it("takes a file in UTF-16", () => {
    writeFileSync(file, `\uFEFF# Größe\r\nann:${stored}\r\n`, "utf16le");
    insertUser(file, { userName: "bob", entry, mode: "change" });
    assert.equal(readFileSync(file, "utf8"), `# Größe\nann:${stored}\nbob:${stored}\n`);
  });

  it("keeps the mode of the file", withModes, () => {
    writeFileSync(file, "");
    chmodSync(file, 0o640);
    insertUser(file, { userName: "ann", entry, mode: "change" });
    assertMode(file, 0o640);
  });

  it("changes the file behind a symbolic link and keeps the link", withLinks, () => {
    const link = join(directory, "link");
    writeFileSync(file, "");
    symlinkSync(file, link);
    insertUser(link, { userName: "ann", entry, mode: "change" });
    assert.equal(readlinkSync(link), file);
    assert.equal(readFileSync(file, "utf8"), `ann:${stored}\n`);
  });

  it("refuses symbolic links that form a loop", withLinks, () => {
    symlinkSync(join(directory, "b"), join(directory, "a"));
    symlinkSync(join(directory, "a"), join(directory, "b"));
    const insert = () => insertUser(join(directory, "a"), { userName: "ann", entry, mode: "create" });
    assert.throws(insert, { code: "file_unreadable", message: /form a loop/ });
  });

  it("leaves a file with a bad line as it is", () => {
    writeFileSync(file, "broken\n");
    assert.throws(() => insertUser(file, { userName: "ann", entry, mode: "change" }), { code: "file_malformed" });
    assert.throws(() => removeUser(file, "ann"), { code: "file_malformed" });
    assert.equal(readFileSync(file, "utf8"), "broken\n");
  });

  it("leaves no temporary file behind, neither after success nor after failure", () => {
    writeFileSync(file, "");
    insertUser(file, { userName: "ann", entry, mode: "change" });
    assert.throws(() => replaceFile({ path: file, content: Buffer.from("x"), expected: Buffer.from("other") }), {
      code: "file_unwritable",
      message: /modified concurrently by another program/,
    });
    assert.deepEqual(readdirSync(directory), ["passwords"]);
  });

  it("says whether the user to remove was there", () => {
    writeFileSync(file, `ann:${stored}\n`);
    assert.equal(removeUser(file, "bob"), false);
    assert.equal(removeUser(file, "ann"), true);
    assert.equal(readFileSync(file, "utf8"), "# All users have been removed.\n");
  });

  it("refuses a directory that does not exist with one clear line", () => {
    const lost = join(directory, "none", "passwords");
    assert.throws(() => insertUser(lost, { userName: "ann", entry, mode: "create" }), {
      code: "file_unwritable",
      message: `${lost}: cannot be written (ENOENT: its folder does not exist)`,
    });
  });
});

describe("listing a password file", () => {
  const textOf = (prefix: string): string =>
    Array.from({ length: 2000 }, (_, at) => `${prefix}${at}:${stored}\n`).join("");

  it("parses only the users of each further page", () => {
    const file = join(temporaryFolder("auth"), "passwords");
    writeFileSync(file, textOf("a"));
    const after = listUsers(file, { limit: 10 }).at(-1)?.userName ?? null;
    using counter = new StepCounter([[String.prototype, ["split"], 1]]);
    assert.equal(listUsers(file, { limit: 10, after }).length, 10);
    assert.ok(counter.steps < 100, `${counter.steps} steps`);
  });

  it("shows a change that keeps the size of the file", () => {
    const file = join(temporaryFolder("auth"), "passwords");
    for (const prefix of ["a", "b"]) {
      writeFileSync(file, textOf(prefix));
      assert.deepEqual(listUsers(file, { limit: 1 }), [{ userName: `${prefix}0` }]);
    }
  });
});
