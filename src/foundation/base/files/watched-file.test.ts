import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { AkasaError, ManualClock, readTextFile, silentLogger, WatchedFile } from "../mod.ts";

it("a change is not lost if the process cannot read the file for a while, and the failure is logged once", async () => {
  const path = join(temporaryFolder("watched"), "file");
  writeFileSync(path, "old");
  let canOpen = true;
  const read = (): string => {
    if (!canOpen) throw new AkasaError("file_unreadable", "too many open files");
    return readTextFile(path, { bytesMax: 100 });
  };
  const errors: string[] = [];
  const services = {
    clock: new ManualClock(),
    logger: { ...silentLogger, error: (message: string) => void errors.push(message) },
  };
  const file = await WatchedFile.open({ path, name: "file", read, fields: () => ({}), stays: "it" }, services);
  canOpen = false;
  writeFileSync(path, "newer");
  for (let poll = 0; poll < 3; poll++) await file.reload();
  assert.deepEqual([file.content, errors.length], ["old", 1]);
  canOpen = true;
  await file.reload();
  assert.equal(file.content, "newer");
  file.close();
});
