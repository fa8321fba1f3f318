import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { SessionNumbers } from "./session-numbers.ts";

test("sessions in memory and in the temporary file are found, and their duplicates are rejected", () => {
  const folder = temporaryFolder("numbers");
  const clientIds = ["a", "A", "1", "01", "é'", "x\0a", "x\0b"];
  {
    using numbers = new SessionNumbers(folder, 1);
    for (const [index, clientId] of clientIds.entries()) assert.ok(numbers.add(clientId, index));
    for (const [index, clientId] of clientIds.entries()) {
      assert.deepEqual([numbers.add(clientId, 99), numbers.get(clientId)], [false, index]);
    }
    assert.deepEqual([numbers.get("other"), readdirSync(folder).length], [undefined, 1]);
  }
  assert.deepEqual(readdirSync(folder), []);
});
