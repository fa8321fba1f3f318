import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { run } from "../../kit/mod.ts";

const program = fileURLToPath(new URL("history/main.ts", import.meta.url));

/** Those that a cluster withstands within seconds; the program knows more. */
const faults = [
  "node-dies,node-restarts,node-hangs,engine-dies,leader-dies,machine-hangs",
  "machine-cut-off,rolling-restart,two-machines-die,power-fails",
].join(",");

const seed = process.env["TEST_SEED"] ?? "22";

/** Takes a minute, and several beside other tests. The program itself ends when something does not come in time. */
const within = 540_000;

test(`a cluster keeps its promises while machines and networks fail (seed ${seed})`, async (context) => {
  const words = ["--rounds=5", "--own-etcd", "--serving=1", "--overloaded", `--seed=${seed}`, `--faults=${faults}`];
  const history = run(process.execPath, [program, ...words], { within });
  const { exitCode, output, errors } = await history.finished;
  const reason = /^skipped: (.*)/m.exec(output)?.[1];
  if (reason !== undefined) context.skip(reason);
  else assert.equal(exitCode, 0, `${output}${errors}`);
});
