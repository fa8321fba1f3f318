import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ManualClock, withSummary } from "../../../foundation/base/mod.ts";
import { arrivedAt, batchOf, numbered } from "../../../../test/contract/flow/system-under-test.ts";
import { type Driver, PartlyWritten, RetryLater } from "../driver.ts";
import { FlowSteps } from "../steps/flow-steps.ts";
import { FlowWriter, type WriterUpdate } from "./flow-writer.ts";

/** A system of which the test says when it lets somebody in. */
class SlowSystem {
  readonly clock = new ManualClock();
  readonly updates: WriterUpdate[] = [];
  readonly opening: PromiseWithResolvers<Driver>[] = [];
  readonly writer = new FlowWriter({
    steps: new FlowSteps([], { payload: "payload" }),
    open: () => {
      const opening = Promise.withResolvers<Driver>();
      this.opening.push(opening);
      return opening.promise;
    },
    timeoutMilliseconds: 1000,
    clock: this.clock,
    onUpdate: (updates) => void this.updates.push(updates),
  });
  /** What happened to its drivers, by their names. */
  readonly events: string[] = [];

  driver(name: string, write: Driver["write"] = () => Promise.resolve([])): Driver {
    return {
      write: (rows, signal) => {
        this.events.push(`${name} writes ${rows.length}`);
        return write(rows, signal);
      },
      close: () => void this.events.push(`${name} is closed`),
    };
  }

  /** Resolves when it was asked so many times. */
  async asked(times: number): Promise<void> {
    while (this.opening.length < times) await new Promise((resolve) => setImmediate(resolve));
  }

  async told(times: number): Promise<void> {
    while (this.updates.length < times) await new Promise((resolve) => setImmediate(resolve));
  }
}

describe("the writer of a flow", () => {
  it("reconnects without an error if the server has closed an idle connection", async () => {
    const system = new SlowSystem();
    const first = system.writer.write(batchOf(numbered(1, 1), 1));
    await system.asked(1);
    const driver = { ...system.driver("the first"), isLost: false };
    system.opening[0]?.resolve(driver);
    await first;
    driver.isLost = true;
    const second = system.writer.write(batchOf(numbered(2, 1), 2));
    await system.asked(2);
    system.opening[1]?.resolve(system.driver("the second"));
    assert.equal((await second).written, 1);
    assert.deepEqual(system.events, ["the first writes 1", "the first is closed", "the second writes 1"]);
    assert.deepEqual(system.updates, []);
  });

  it("gives up a connection that is there after its time, and writes nothing over it", async () => {
    const system = new SlowSystem();
    const writing = system.writer.write(batchOf(numbered(1, 1), 1));
    await system.asked(1);
    system.clock.advance(1000);
    await system.told(1);
    system.clock.advance(100);
    await system.asked(2);
    system.opening[0]?.resolve(system.driver("the first"));
    await new Promise((resolve) => setImmediate(resolve));
    system.opening[1]?.resolve(system.driver("the second"));
    assert.equal((await writing).written, 1);
    assert.deepEqual(system.events, ["the first is closed", "the second writes 1"]);
    await system.writer.close();
  });

  it("gives up the one message of which no request can be made", async () => {
    const system = new SlowSystem();
    const writing = system.writer.write(batchOf(numbered(1, 3), 1));
    await system.asked(1);
    const tooDeep = new RangeError("Maximum call stack size exceeded");
    const write: Driver["write"] = (rows) =>
      rows.some(({ id }) => id === 2) ? Promise.reject(tooDeep) : Promise.resolve([]);
    system.opening[0]?.resolve(system.driver("it", write));
    const dead = [{ index: 1, reason: tooDeep.message }];
    assert.deepEqual(await writing, { written: 2, filtered: 0, expired: [], dead, deadSummary: "RangeError" });
    await system.writer.close();
  });

  it("does not write a message that expired while the sink was unavailable", async () => {
    const system = new SlowSystem();
    system.clock.setWallTime(arrivedAt);
    const lasting = system.writer.write(batchOf(numbered(1, 2), 1));
    const writing = system.writer.write(batchOf(numbered(3, 2), 3, 60));
    await system.asked(1);
    system.opening[0]?.reject(new Error("away"));
    await system.told(1);
    system.clock.advance(61_000);
    await system.asked(2);
    system.opening[1]?.resolve(system.driver("it"));
    assert.equal((await lasting).written, 2);
    assert.deepEqual(await writing, { written: 0, filtered: 0, expired: [0, 1], dead: [] });
    assert.deepEqual(system.events, ["it writes 2"]);
    await system.writer.close();
  });

  it("writes only what is left when the system has taken some, and gives up what that refuses", async () => {
    const system = new SlowSystem();
    const writing = system.writer.write(batchOf(numbered(1, 5), 1));
    await system.asked(1);
    const write: Driver["write"] = (rows) => {
      const refusals = rows.slice(1, 2).map((row) => ({ row, reason: "too long" }));
      return Promise.reject(new PartlyWritten(new Error("full"), new Set(rows.slice(0, 3)), refusals));
    };
    system.opening[0]?.resolve(system.driver("the first", write));
    await system.told(1);
    system.clock.advance(100);
    await system.asked(2);
    system.opening[1]?.resolve(system.driver("the second"));
    const dead = [{ index: 1, reason: "too long" }];
    const deadSummary = "the sink rejected the message";
    assert.deepEqual(await writing, { written: 4, filtered: 0, expired: [], dead, deadSummary });
    assert.deepEqual(system.events, ["the first writes 5", "the first is closed", "the second writes 2"]);
    await system.writer.close();
  });

  it("writes only what is left also when the time was over before the system had all", async () => {
    const system = new SlowSystem();
    const writing = system.writer.write(batchOf(numbered(1, 5), 1));
    await system.asked(1);
    const write: Driver["write"] = (rows, signal) =>
      new Promise((_resolve, reject) => {
        signal.addEventListener("abort", () =>
          reject(new PartlyWritten(signal.reason as Error, new Set(rows.slice(0, 3)), [])),
        );
      });
    system.opening[0]?.resolve(system.driver("the first", write));
    while (system.events.length === 0) await new Promise((resolve) => setImmediate(resolve));
    system.clock.advance(1000);
    await system.told(1);
    assert.deepEqual(system.updates, [{ state: "retrying", error: "timed out after 1 s", nextTryMilliseconds: 100 }]);
    system.clock.advance(100);
    await system.asked(2);
    system.opening[1]?.resolve(system.driver("the second"));
    assert.equal((await writing).written, 5);
    assert.deepEqual(system.events, ["the first writes 5", "the first is closed", "the second writes 2"]);
    await system.writer.close();
  });

  it("writes smaller batches while the sink is too slow, and then larger batches again", async () => {
    const system = new SlowSystem();
    const writing = system.writer.write(batchOf(numbered(1, 8), 1));
    const never: Driver["write"] = () => new Promise(() => {});
    for (let attempt = 0; attempt < 3; attempt++) {
      await system.asked(attempt + 1);
      system.opening[attempt]?.resolve(system.driver("it", attempt < 2 ? never : undefined));
      if (attempt === 2) break;
      while (system.events.filter((event) => event.includes("writes")).length === attempt) {
        await new Promise((resolve) => setImmediate(resolve));
      }
      system.clock.advance(1000);
      await system.told(attempt + 1);
      system.clock.advance(1000);
    }
    assert.equal((await writing).written, 8);
    const writes = system.events.filter((event) => event.includes("writes"));
    assert.deepEqual(writes, ["it writes 8", "it writes 8", "it writes 4", "it writes 4"]);
    await system.writer.close();
  });

  it("does not immediately retry a batch size that timed out if smaller batches are slow too", async () => {
    const system = new SlowSystem();
    const write: Driver["write"] = (rows) => {
      if (rows.length > 10) return new Promise(() => {});
      system.clock.advance(rows.length * 100);
      return Promise.resolve([]);
    };
    const writing = [1, 17].map((first) => system.writer.write(batchOf(numbered(first, 16), first)));
    const writes = (): string[] => system.events.filter((event) => event.includes("writes"));
    for (let attempt = 0; attempt < 2; attempt++) {
      await system.asked(attempt + 1);
      system.opening[attempt]?.resolve(system.driver("it", write));
      while (writes().length === attempt) await new Promise((resolve) => setImmediate(resolve));
      system.clock.advance(1000);
      await system.told(attempt + 1);
      system.clock.advance(1000);
    }
    await system.asked(3);
    system.opening[2]?.resolve(system.driver("it", write));
    for (const one of writing) assert.equal((await one).written, 16);
    assert.deepEqual(
      writes().map((event) => Number(event.split(" ").at(-1))),
      [16, 16, 8, 8, 9, 7],
    );
    await system.writer.close();
  });

  it("waits as long as the system asks for", async () => {
    const system = new SlowSystem();
    const writing = system.writer.write(batchOf(numbered(1, 1), 1));
    await system.asked(1);
    const later = withSummary(new RetryLater("busy", 120_000));
    system.opening[0]?.resolve(system.driver("it", () => Promise.reject(later)));
    await system.told(1);
    assert.deepEqual(system.updates, [{ state: "retrying", error: "busy", nextTryMilliseconds: 120_000 }]);
    await system.writer.close();
    await assert.rejects(writing, { name: "WriterClosed" });
  });
});
