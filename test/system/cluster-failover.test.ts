import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { run } from "../kit/mod.ts";

const program = fileURLToPath(new URL("failover/main.ts", import.meta.url));

test("clients of a floating address return after a power cut and an isolation, and lose no message", async (t) => {
  const argv = [program, "--overloaded", "--keep-alive=10", "--steps=power:active,isolation:active"];
  const { exitCode, output, errors } = await run(process.execPath, argv, { within: 540_000 }).finished;
  const reason = /^skipped: (.*)/m.exec(output)?.[1];
  if (reason !== undefined) t.skip(reason);
  else assert.equal(exitCode, 0, `${output}${errors}`);
});
