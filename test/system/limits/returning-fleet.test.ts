// The limit is only reported to the broker. The program's option --cgroup has the kernel enforce it.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { run, SkipTest } from "../../kit/mod.ts";
import { scenario } from "../kit/scenario.ts";

const program = fileURLToPath(new URL("../../../bench/fleet/returning-fleet.ts", import.meta.url));
const slowly = { within: 400_000 };

scenario(
  "a fleet that fetches 240 MB keeps a broker below 256 MiB of real memory, and no device is refused",
  async () => {
    if (process.platform !== "linux") throw new SkipTest("the real memory is read from /proc");
    const fleet = ["--devices=1200", "--messages=2", "--bytes=100000", "--ack-milliseconds=800", "--distinct"];
    const { exitCode, output, errors } = await run(process.execPath, [program, ...fleet], slowly).finished;
    assert.equal(exitCode, 0, errors);
    const { peakMiB, peakBudget, refusals } = JSON.parse(output) as Record<
      "peakMiB" | "peakBudget" | "refusals",
      number
    >;
    assert.ok(peakMiB < 256 && peakBudget > 0.3 && refusals === 0, output);
  },
  slowly,
);
