import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";

const native = fileURLToPath(new URL("../../../native/", import.meta.url));
const hasCompiler = spawnSync("g++", ["--version"]).status === 0;

/** What native/test/pace-simulation.cc prints: parts of the time, and microseconds. */
interface Outcome {
  readonly load: number;
  readonly perMessage: number;
  readonly median: number;
  readonly p99: number;
  readonly p999: number;
  readonly messages: number;
}

interface Load {
  readonly wait?: number;
  readonly burst?: number;
  readonly pause?: number;
  /** Clients that send their next message when the one before has been answered, at whatever rate that gives. */
  readonly clients?: number;
}

describe("waiting for more under load", { skip: hasCompiler ? false : "there is no g++" }, () => {
  let program = "";

  before(() => {
    program = join(temporaryFolder("pace"), "simulation");
    const sources = [`${native}test/pace-simulation.cc`, `${native}src/pace.cc`];
    execFileSync("g++", ["-std=c++17", "-O1", "-Wall", "-Wextra", "-Werror", ...sources, "-o", program]);
  });

  const run = (rate: number, { wait = 200, burst = 1, pause = 0, clients = 0 }: Load = {}): Outcome =>
    JSON.parse(
      execFileSync(program, [wait, rate, 3, burst, pause, clients].map(String), { encoding: "utf8" }),
    ) as Outcome;

  for (const rate of [1000, 10_000, 20_000, 35_000, 50_000]) {
    it(`costs no latency while the thread has time: ${rate} messages per second`, () => {
      const [with_, without] = [run(rate), run(rate, { wait: 0 })];
      assert.ok(without.load < 0.65);
      assert.deepEqual([with_.median, with_.p99], [without.median, without.p99]);
    });
  }

  it("waits only as long as brings the load back to 70 %", () => {
    const [with_, without] = [run(100_000), run(100_000, { wait: 0 })];
    assert.ok(without.load > 0.85);
    assert.ok(Math.abs(with_.load - 0.7) < 0.05, `${with_.load}`);
    assert.ok(with_.median < 100, `${with_.median}`);
  });

  it("takes as many messages as without waiting, if it never rests", () => {
    assert.ok(run(160_000).perMessage <= run(160_000, { wait: 0 }).perMessage);
  });

  it("responds to bursts immediately while the thread has spare time", () => {
    const [with_, without] = [run(40_000, { burst: 20 }), run(40_000, { wait: 0, burst: 20 })];
    assert.ok(with_.p99 < without.p99 * 1.1, `${with_.p99} ${without.p99}`);
  });

  it("does not take a pause of the machine for load", () => {
    const [with_, without] = [run(20_000, { pause: 50 }), run(20_000, { wait: 0, pause: 50 })];
    assert.ok(with_.median <= without.median * 1.1, `${with_.median} ${without.median}`);
  });

  for (const clients of [1, 2, 3, 5]) {
    it(`does not wait for messages that ${clients} clients send only after a response`, () => {
      const [with_, without] = [run(0, { clients }), run(0, { wait: 0, clients })];
      assert.ok(with_.messages > without.messages * 0.95, `${with_.messages} ${without.messages}`);
      assert.ok(with_.p999 < without.p999 * 4, `${with_.p999} ${without.p999}`);
    });
  }
});
