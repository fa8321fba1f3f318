import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { importLines } from "../../storage/archive/mod.ts";
import { orNoFolder } from "./or-no-folder.ts";

const failure = new Error("the start failed");

/** A start that has made a data folder with these lines in it, and fails then. */
async function failsWithFolder(path: string, ...lines: readonly object[]): Promise<void> {
  const all = [{ kind: "akasa-export", version: 1 }, ...lines, { kind: "end" }].map((line) => JSON.stringify(line));
  const start = async (): Promise<void> => {
    await importLines(path, Readable.from(all));
    throw failure;
  };
  await assert.rejects(orNoFolder(path, start), failure);
}

test("a start that fails leaves no data folder behind, and none of those above it that it has made", async () => {
  const root = temporaryFolder("cli");
  await failsWithFolder(join(root, "a", "b", "data"));
  assert.deepEqual(readdirSync(root), []);
});

test("an empty folder that was there before is there and empty after a start that fails", async () => {
  const path = temporaryFolder("cli");
  await failsWithFolder(path);
  assert.deepEqual(readdirSync(path), []);
});

test("a data folder in which a client has left something stays though the start fails", async () => {
  const path = join(temporaryFolder("cli"), "data");
  const session = { kind: "session", clientId: "a", expirySeconds: 9, offlineSince: 1, sentTo: 0, receiveMaximum: 5 };
  await failsWithFolder(path, session);
  assert.ok(existsSync(join(path, "FORMAT")));
});

test("a folder with unrelated files stays unchanged if the start fails", async () => {
  const path = join(temporaryFolder("cli"), "data");
  mkdirSync(path);
  writeFileSync(join(path, "notes"), "mine");
  await assert.rejects(
    orNoFolder(path, () => Promise.reject(failure)),
    failure,
  );
  assert.deepEqual(readdirSync(path), ["notes"]);
});
