import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { it } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { silentLogger } from "../../../foundation/base/mod.ts";
import { publicationOf } from "../steps/flow-trial.ts";
import { BatchMarker, markBytes, readMark } from "../worker/batch-mark.ts";
import { CrashSuspects } from "./crash-suspects.ts";

const head = { topic: "a", qos: 1, retain: false, properties: {}, clientId: "c" } as const;
const messageAt = (at: number) => publicationOf({ ...head, payload: Buffer.from(String(at)), at });
const batchOf = (arrivals: readonly number[]) => arrivals.map((at) => ({ number: at, publication: messageAt(at) }));

/** A broker's crash file, across restarts. */
class Restarts {
  readonly path = join(temporaryFolder("suspects"), "FLOWS-0");
  suspects = new CrashSuspects(this.path, silentLogger);

  /** Kills the process during or after the work on a batch, and restarts it. */
  kill(when: "during" | "after", flow: string, ...arrivals: readonly number[]): void {
    const marker = new BatchMarker({ memory: new SharedArrayBuffer(markBytes), descriptor: this.suspects.open() });
    const endWork = marker.workOn(flow, batchOf(arrivals))();
    if (when === "after") endWork();
    this.suspects = new CrashSuspects(this.path, silentLogger);
  }

  /** Ends only the flow thread, during the work on a batch. */
  crashThread(flow: string, ...arrivals: readonly number[]): void {
    const memory = new SharedArrayBuffer(markBytes);
    const marker = new BatchMarker({ memory, descriptor: this.suspects.open() });
    marker.workOn(flow, batchOf(arrivals))();
    this.suspects.onCrash(readMark(Buffer.from(memory)));
  }

  treatments(flow: string): string[] {
    return [10, 20, 30].map((at) => this.suspects.treatmentOf(flow, messageAt(at), at));
  }
}

it("finds the poison messages of two flows that crash in turns", () => {
  const broker = new Restarts();
  for (const flow of ["a", "b"]) broker.kill("during", flow, 10, 20);
  assert.deepEqual(broker.treatments("a"), ["suspect", "suspect", "normal"]);
  for (let kills = 0; kills < 2; kills++) {
    broker.kill("during", "a", 20);
    broker.kill("during", "b", 10);
  }
  assert.deepEqual(broker.treatments("a"), ["suspect", "poison", "normal"]);
  assert.deepEqual(broker.treatments("b"), ["poison", "suspect", "normal"]);
});

it("blames no message if each kill of the broker interrupts another suspect", () => {
  const broker = new Restarts();
  broker.kill("during", "a", 10, 20, 30);
  // Arrivals that are a millisecond apart count as equal, so only the checksum distinguishes 20 and 21.
  for (const at of [10, 21, 20, 30]) {
    broker.kill("during", "a", at);
    assert.deepEqual(broker.treatments("a"), ["suspect", "suspect", "suspect"]);
  }
});

it("finds a poison message in two kills of the broker if it was alone in both", () => {
  const broker = new Restarts();
  for (let kills = 0; kills < 2; kills++) broker.kill("during", "a", 20);
  assert.deepEqual(broker.treatments("a"), ["normal", "poison", "normal"]);
});

it("finds the poison message of a batch in two crashes of the flow thread", () => {
  const broker = new Restarts();
  broker.crashThread("a", 10, 20);
  broker.crashThread("a", 20);
  assert.deepEqual(broker.treatments("a"), ["suspect", "poison", "normal"]);
});

it("does not suspect a message that was waiting for the sink when the broker was killed", () => {
  const broker = new Restarts();
  for (let kills = 0; kills < 3; kills++) broker.kill("after", "a", 10);
  assert.deepEqual(broker.treatments("a"), ["normal", "normal", "normal"]);
});

it("counts a crash once, however often the broker starts", () => {
  const broker = new Restarts();
  broker.kill("during", "a", 10);
  broker.suspects = new CrashSuspects(broker.path, silentLogger);
  assert.deepEqual(broker.treatments("a"), ["suspect", "normal", "normal"]);
});

it("pauses a flow after ten crashes in a row", () => {
  const broker = new Restarts();
  for (let count = 0; count < 10; count++) {
    assert.equal(broker.suspects.takePauseReason("a"), null);
    broker.kill("during", "a", 10 * count);
  }
  assert.match(broker.suspects.takePauseReason("a") ?? "", /times in a row/);
});

it("ignores a damaged file, and deletes the file at a clean shutdown", () => {
  const { path } = new Restarts();
  writeFileSync(path, `${"null".padEnd(markBytes)}[["a",{}],`);
  const suspects = new CrashSuspects(path, silentLogger);
  assert.equal(suspects.treatmentOf("a", messageAt(10), 10), "normal");
  suspects.open();
  suspects.close();
  assert.deepEqual(readdirSync(dirname(path)), []);
});
