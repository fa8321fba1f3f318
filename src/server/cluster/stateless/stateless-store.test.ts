import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { ManualClock, silentLogger, Lease } from "../../../foundation/base/mod.ts";
import { type FromStore, type StorePort, type ToStore } from "../../../storage/store/mod.ts";
import type { ReplicaResponse, ToReplica } from "./replica-message.ts";
import { aheadBytesMax, StatelessStore } from "./stateless-store.ts";

const one = { index: 0, run: "one", isHealthy: true };
const two = { index: 1, run: "two", isHealthy: true };

/** A node with one shard that reads at node `one`, over a log that takes everything. */
class Rig {
  readonly store: StatelessStore;
  readonly asked: (ToReplica & { readonly at: string })[] = [];
  readonly told: FromStore[] = [];
  readonly port: StorePort<FromStore, ToStore> = {
    send: (message) => void this.told.push(message),
    onMessage: () => {},
    close: () => {},
  };
  interruptions = 0;
  /** Frames that are yet to come. */
  late: Promise<void> | null = null;

  constructor() {
    const clock = new ManualClock();
    this.store = new StatelessStore({
      index: 4,
      run: "own",
      log: { append: () => Promise.resolve("safe"), isFull: false, close: () => {} },
      frames: { sent: () => [], arrived: () => this.late },
      lease: new Lease(clock),
      slots: () => 5,
      clock,
      logger: silentLogger,
      send: ({ run }, message) => void this.asked.push({ ...message, at: run }),
      onFenced: () => {},
      onInterrupted: () => void this.interruptions++,
    });
    this.store.choose([one, two]);
    this.store.attach(4, this.port);
    this.catchUp();
  }

  get visit(): number {
    return this.asked.at(-1)?.visit ?? 0;
  }

  catchUp(): void {
    this.store.take({ kind: "current", visit: this.visit });
  }

  answer(message: ReplicaResponse, visit: number = this.visit): void {
    this.store.take({ kind: "answer", visit, message, heads: [[0, { run: "one", sent: [] }]] });
  }

  /** Writes a `void` event with this many bytes after its type and length. */
  async write(bytes: number): Promise<void> {
    const events = Buffer.alloc(5 + bytes);
    events.writeUInt32BE(bytes, 1);
    this.port.onMessage({ kind: "write", events });
    await turn();
  }

  count(kind: FromStore["kind"]): number {
    return this.told.filter((message) => message.kind === kind).length;
  }
}

const nothing = new Uint8Array(0);
const page = { values: nothing, shardIndexes: [], numbers: [] };

test("a request that a failed node left pending is retried on the next node, and completes once", () => {
  const rig = new Rig();
  rig.port.onMessage({ kind: "forwardedMessages", after: 7 });
  const first = rig.visit;
  rig.store.choose([two]);
  rig.catchUp();
  const message = { kind: "forwardedMessages", after: 7 };
  assert.deepEqual(rig.asked.at(-1), { kind: "read", visit: rig.visit, message, at: "two" });
  rig.answer({ kind: "forwardedMessages", page }, first);
  rig.answer({ kind: "forwardedMessages", page });
  assert.equal(rig.count("forwardedMessages"), 1);
});

test("what comes through the store does not overtake what was sent over the mesh before", async () => {
  const rig = new Rig();
  const frames = Promise.withResolvers<void>();
  rig.late = frames.promise;
  rig.answer({ kind: "forwardedMessages", page });
  await turn();
  assert.equal(rig.count("forwardedMessages"), 0);
  frames.resolve();
  await turn();
  assert.equal(rig.count("forwardedMessages"), 1);
});

test("a node that only serves clients waits for the one that stores when it is too far ahead", async () => {
  const rig = new Rig();
  await rig.write(aheadBytesMax + 1);
  await rig.write(1);
  assert.equal(rig.count("written"), 1);
  rig.catchUp();
  assert.equal(rig.count("written"), 2);
});

test("while no node runs that stores, it refuses what is new and still records what moves of sessions need", async () => {
  const rig = new Rig();
  await rig.write(aheadBytesMax + 1);
  rig.store.choose([]);
  await rig.write(1);
  const state = rig.told.findLast((message) => message.kind === "state");
  assert.deepEqual([state?.state, rig.count("written")], ["failing", 2]);
});

test("a shard does not begin with the parts of two readings", async () => {
  const rig = new Rig();
  rig.port.onMessage({ kind: "restore" });
  await turn();
  rig.store.choose([{ ...one, isHealthy: false }, two]);
  assert.equal(rig.interruptions, 0);
  rig.store.choose([two]);
  assert.equal(rig.interruptions, 1);
  assert.ok(rig.asked.every(({ at }) => at === "one"));
});
