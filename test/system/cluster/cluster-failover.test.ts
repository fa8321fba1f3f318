import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { run } from "../../kit/mod.ts";

const program = fileURLToPath(new URL("failover/main.ts", import.meta.url));

const seed = process.env["TEST_SEED"] ?? "1";
const length = process.env["TEST_YEAR"] === "full" ? [] : ["--short"];

test(`a pair with a floating address keeps its clients, messages, rules and flows for a year (seed ${seed})`, async (t) => {
  const argv = [program, "--overloaded", "--keep-alive=10", `--year=${seed}`, ...length];
  const { exitCode, output, errors } = await run(process.execPath, argv, { within: 850_000 }).finished;
  const reason = /^skipped: (.*)/m.exec(output)?.[1];
  if (reason !== undefined) t.skip(reason);
  else assert.equal(exitCode, 0, `${output}${errors}`);
});
