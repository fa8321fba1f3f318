import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { silentLogger } from "../src/base/mod.ts";
import { chooseTransport, type TransportChoice, type TransportSetting } from "../src/transport/mod.ts";
import { reportSkippedRun } from "./expected-skips.ts";

// Runs the conformance and system tests, or the named groups, on every transport that `npm test` did not use.

const root = join(import.meta.dirname, "..");

function choose(wanted: TransportSetting): TransportChoice {
  const choice = chooseTransport({ wanted, connectionsMax: 1, gatherMicroseconds: 0, logger: silentLogger });
  choice.transport.close();
  return choice;
}

const named = process.argv.slice(2);
const groups = named.length > 0 ? named : ["conformance", "core", "system"];
const usual = choose("auto").name;
for (const wanted of ["io_uring", "epoll", "node"] as const) {
  if (wanted === usual) continue;
  const { name, reason } = choose(wanted);
  if (name !== wanted) {
    if (!reportSkippedRun(`tests on ${wanted}`, reason)) process.exitCode = 1;
    continue;
  }
  process.stdout.write(`tests on ${wanted}\n`);
  const env = { ...process.env, TEST_TRANSPORT: wanted };
  const { status } = spawnSync(process.execPath, ["scripts/test.ts", ...groups], { cwd: root, stdio: "inherit", env });
  if (status !== 0) process.exitCode = 1;
}
