import assert from "node:assert/strict";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { ManualClock } from "../time/clock.ts";
import { fileSignature, pollFiles } from "./poll-files.ts";

it("checks once a second until it is cancelled", () => {
  const clock = new ManualClock();
  const times: number[] = [];
  const polling = pollFiles(clock, () => void times.push(clock.now()));
  clock.advance(2500);
  polling.cancel();
  clock.advance(5000);
  assert.deepEqual(times, [1000, 2000]);
});

it("does not overlap checks, and can be cancelled during one", async () => {
  const clock = new ManualClock();
  const { promise, resolve } = Promise.withResolvers<void>();
  let checks = 0;
  const polling = pollFiles(clock, () => {
    checks++;
    return promise;
  });
  clock.advance(5000);
  polling.cancel();
  resolve();
  await promise;
  clock.advance(5000);
  assert.equal(checks, 1);
});

it("the signature changes when a file is created or replaced by one of the same size", async () => {
  const path = join(temporaryFolder("signature"), "file");
  const missing = await fileSignature(path);
  writeFileSync(path, "a");
  const created = await fileSignature(path);
  assert.equal(await fileSignature(path), created);
  writeFileSync(`${path}.new`, "b");
  renameSync(`${path}.new`, path);
  assert.equal(new Set([missing, created, await fileSignature(path)]).size, 3);
});
