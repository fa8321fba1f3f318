// Runs seeded histories of writes, reads, faults and crashes on the engine, and compares it with a map.
//
//     node src/store/fuzz/engine-history.ts [--seeds 100] [--from 1]
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { type Random, SeededRandom } from "../../base/mod.ts";
import { allKeys, type DatabaseReader, readEntries } from "../engine/database.ts";
import { DiskSpace } from "../engine/disk-space.ts";
import { Engine } from "../engine/engine.ts";
import { EntryList } from "../engine/entries.ts";
import { KeySpace } from "../events/store-keys.ts";
import { FaultyDisk } from "./faulty-disk.ts";
import { applyChanges, changesOf, type Entries } from "./simulated-disk.ts";

const stepsPerProcess = 25;
const keyCount = 24;

/** With `deferred`, the engine defers its checkpoints, and the disk becomes full meanwhile. */
const kindsOfFaults = ["none", "errors", "full disk", "deferred"] as const;
type Faults = (typeof kindsOfFaults)[number];

/** The outcomes that a crash may have. */
class Model {
  /** The state after each successful write since the last durable state, which comes first. */
  states: Entries[] = [new Map()];
  /** The last state plus one batch that has failed or is running. */
  doubtful: Entries[] = [];

  get current(): Entries {
    return this.states.at(-1) as Entries;
  }

  async write(engine: Engine, batch: EntryList, flush: "now" | "later"): Promise<void> {
    const next = new Map(this.current);
    applyChanges(changesOf(batch.bytes), next);
    this.doubtful.push(next);
    await engine.write(batch, flush).then(
      () => {
        this.states = flush === "now" ? [next] : [...this.states, next];
        this.doubtful = [];
      },
      (error: NodeJS.ErrnoException) => assert.match(error.code ?? String(error), /^(EIO|ENOSPC)$/),
    );
  }
}

/** One machine that runs several processes, one after the other. */
class History {
  readonly disk: FaultyDisk;
  readonly #random: Random;
  readonly #model = new Model();
  #values = 0;
  /** True if a crash since the last recovery may have lost the writes that were not synced. */
  #mayLoseUnsynced = false;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.disk = new FaultyDisk(new SeededRandom(seed + 0x1_0000));
  }

  /** Runs a process until it closes its store or crashes. Returns true if it has crashed. */
  async runProcess(faults: Faults): Promise<boolean> {
    const hasCrashed = await Promise.race([this.#run(faults).then(() => false), this.disk.crashed.then(() => true)]);
    const cause = this.#random.below(3) === 0 ? "kill" : "power failure";
    // A kill loses nothing, unless the engine was repairing its log.
    this.#mayLoseUnsynced ||= cause !== "kill" || this.disk.hasFailed;
    this.disk.restart(cause);
    return hasCrashed;
  }

  async #run(faults: Faults): Promise<void> {
    const { disk } = this;
    const model = this.#model;
    Object.assign(disk, { failureOdds: Infinity, capacity: Infinity, changedRows: faults === "deferred" ? 1 : 0 });
    const { volume, ...parts } = disk.open();
    const space = new DiskSpace(volume);
    const engine = await Engine.open({
      ...parts,
      space,
      onInterrupted: ({ lostBytes }) => assert.equal(lostBytes, undefined, "a crash is reported as lost data"),
      tableBytesMax: faults === "deferred" ? 80 : 400,
    });
    const found = await contentsOf(engine);
    const allowed = [...model.states.slice(this.#mayLoseUnsynced ? 0 : -1), ...model.doubtful];
    const recovered = allowed.find((state) => textOf(state) === textOf(found));
    assert.ok(recovered !== undefined, `recovered ${textOf(found)}, but the last state was ${textOf(model.current)}`);
    // What a process has served must never be lost again.
    Object.assign(model, { states: [recovered], doubtful: [] });
    this.#mayLoseUnsynced = false;
    if (faults === "errors") disk.failureOdds = 8;
    const fillDisk = async (freeBytes: number): Promise<void> => {
      await space.release(null);
      disk.capacity = engine.bytes + freeBytes;
    };
    if (faults === "full disk") await fillDisk(600);
    const reads: Promise<void>[] = [];
    for (let step = 0; step < stepsPerProcess; step++) await this.#step(engine, reads);
    if (faults === "deferred") {
      await fillDisk(300);
      for (let step = 0; step < stepsPerProcess / 3; step++) await this.#step(engine, reads);
    }
    await Promise.all(reads);
    Object.assign(disk, { failureOdds: Infinity, capacity: Infinity });
    await engine.settled();
    await engine.maintain();
    await engine.settled();
    assert.equal(engine.problem, null, "the engine recovers by itself");
    await engine.close();
    model.states = [model.current];
    assert.equal((await parts.files.list()).length, 1, "a checkpoint removes the log files that it covers");
  }

  async #step(engine: Engine, reads: Promise<void>[]): Promise<void> {
    const random = this.#random;
    const model = this.#model;
    const choice = random.below(10);
    if (choice === 0) return engine.maintain();
    if (choice === 1) {
      // The snapshot is read while later steps run.
      const [snapshot, expected] = [engine.snapshot(), textOf(model.current)];
      return void reads.push(contentsOf(snapshot).then((found) => assert.equal(textOf(found), expected)));
    }
    if (choice === 2) return assert.equal(textOf(await contentsOf(engine)), textOf(model.current));
    if (choice === 3) {
      const key = keyOf(random.below(keyCount));
      return assert.deepEqual(await engine.getMany([key]), [model.current.get(key.toString("latin1")) ?? null]);
    }
    const batch = new EntryList();
    for (let changes = random.below(5); changes > 0; changes--) {
      const key = keyOf(random.below(keyCount));
      if (random.below(3) === 0) batch.delete(key);
      else batch.put(key, Buffer.from(String(++this.#values).padEnd(random.below(3) * 30, ".")));
    }
    const flush = random.below(2) === 0 ? "now" : "later";
    return model.write(engine, batch, flush);
  }
}

function keyOf(number: number): Buffer {
  return Buffer.of(KeySpace.queued, 0x41 + number);
}

/** Reads in small pages, so that checkpoints finish in between. */
async function contentsOf(reader: DatabaseReader): Promise<Entries> {
  const read: DatabaseReader["read"] = (request) => reader.read({ ...request, limit: 3 });
  const entries = await readEntries({ read, getMany: (keys) => reader.getMany(keys) }, allKeys);
  return new Map(entries.map(([key, value]) => [key.toString("latin1"), value]));
}

function textOf(entries: Entries): string {
  return Array.from(entries, ([key, value]) => `${key.slice(1)}=${Number.parseInt(String(value))}`)
    .toSorted()
    .join(" ");
}

/**
 * Crashes the history of a seed before each of its disk calls in turn, and then once more during the next process.
 * Returns the number of crash points.
 */
export async function crashAtEveryCall(seed: number): Promise<number> {
  const faults = kindsOfFaults[seed % kindsOfFaults.length] ?? "none";
  for (let crashAt = 0; ; crashAt++) {
    const history = new History(seed);
    try {
      history.disk.crashAt = crashAt;
      if (!(await history.runProcess(faults))) return crashAt;
      history.disk.crashAt = history.disk.calls + (crashAt % 12);
      await history.runProcess(faults);
      await history.runProcess("none");
    } catch (error) {
      throw new Error(`seed ${seed}, crash before call ${crashAt}`, { cause: error });
    }
  }
}

if (import.meta.main) {
  const options = { seeds: { type: "string", default: "100" }, from: { type: "string", default: "1" } } as const;
  const { seeds, from } = parseArgs({ options }).values;
  let points = 0;
  for (let seed = Number(from); seed < Number(from) + Number(seeds); seed++) points += await crashAtEveryCall(seed);
  process.stdout.write(`${seeds} histories passed at ${points} crash points\n`);
}
