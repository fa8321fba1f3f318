// The part of the sink contract that ships in the package: built-in sinks and the sinks of plugins both pass it.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { MessageChannel } from "node:worker_threads";
import { nextTurn, randomToken } from "../../../foundation/base/mod.ts";
import type { Settings } from "../definition/flow-definition.ts";
import { checkedSink } from "../sinks/checked-sink.ts";
import { registerSink, type SinkType } from "../sinks/mod.ts";
import { batchOf, numbered, openWriter, type TestWriter } from "./test-writer.ts";

/** A server that a flow writes to, with the faults that a test can cause. */
export interface ContractServer {
  readonly connection: Settings;
  /** It has no room from now on, or has some again. */
  setFull?(isFull: boolean): Promise<void>;
  readonly target: Settings;
  /** The numbers that arrived, in the order of the system. */
  read(): Promise<readonly number[]>;
  /** Kills it as a power failure would; absent where there is no process to kill. */
  kill?(): Promise<void>;
  /** Starts it again on its data. */
  run?(): Promise<void>;
  /** Ends it in order, as for an upgrade. */
  stop?(): Promise<void>;
  /** With true, the sink accepts requests but does not respond. With false, it resumes. */
  hang?(isHung: boolean): Promise<void> | void;
}

/** The properties of a sink that determine the expected results. */
export interface SinkTraits {
  readonly name: SinkType;
  /** For each write. Default: 20,000; less where the library does not tell that the server has gone. */
  readonly timeoutMilliseconds?: number;
  /** True if rows that are written twice are there once. */
  readonly isExact: boolean;
  /** True if it takes each `number` once, whatever the message's own number is. */
  readonly hasUniqueNumbers?: boolean;
  /** A payload of `{ number }` that it never takes; null: it takes everything. */
  readonly refused: string | null;
}

type DeclareTest = (name: string, run: (server: ContractServer, t: TestContext) => Promise<void>) => void;

/** Write timeout for tests in which the sink hangs. */
const slowMilliseconds = 1000;

/** Runs the tests one after another, as subtests of `t`. */
export async function runDeliveryContract(
  t: TestContext,
  sink: object,
  traits: Omit<SinkTraits, "name">,
  server: ContractServer,
): Promise<void> {
  const kind = { ...traits, name: `test_${randomToken()}` };
  registerSink(kind.name, checkedSink(sink), null);
  const tests: Parameters<DeclareTest>[] = [];
  for (const declare of [testWriting, testRefusals]) declare(kind, (...test) => void tests.push(test));
  // Retry timers do not keep the process alive, but a port with a listener does.
  const { port1 } = new MessageChannel();
  port1.on("message", () => {});
  try {
    for (const [name, run] of tests) await t.test(name, { timeout: 120_000 }, (subtest) => run(server, subtest));
  } finally {
    port1.close();
  }
}

/** Waits until the writer reports this failure state, and returns the error. */
export async function reportedError(
  { updates }: TestWriter,
  writing: Promise<unknown>,
  state: "retrying" | "paused",
): Promise<string> {
  // Ignore updates from retries of earlier writes.
  const updatesBefore = updates.length;
  let isWritten = false;
  writing.then(
    () => (isWritten = true),
    () => {},
  );
  for (;;) {
    assert.equal(isWritten, false, "it was written");
    const last = updates.slice(updatesBefore).at(-1);
    if (last !== undefined) {
      assert.ok(last.state !== "running" && last.state === state, JSON.stringify(last));
      return last.error;
    }
    await nextTurn();
  }
}

/** Asserts that the sink ends with these numbers, in order. A deduplicating sink must have each number once. */
async function assertLast(kind: SinkTraits, running: ContractServer, expected: readonly number[]): Promise<void> {
  const numbers = await running.read();
  const found = numbers.slice(numbers.indexOf(expected[0] ?? 0));
  assert.deepEqual([...new Set(found)], expected);
  if (kind.isExact) assert.equal(found.length, expected.length);
}

/** Declares the tests of outages and retries. */
export function testWriting(kind: SinkTraits, test: DeclareTest): void {
  test("writes all messages in order, even if the sink is killed", async (running, t) => {
    await using opened = openWriter(kind.name, running, kind.timeoutMilliseconds);
    const { writer, updates } = opened;
    const already = (await running.read()).length;
    const all = { written: 50, filtered: 0, expired: [], dead: [] };
    assert.deepEqual(await writer.write(batchOf(numbered(1, 50), 1)), all);
    if (running.kill === undefined || running.run === undefined) return t.diagnostic("no process to kill");
    await running.kill();
    const writing = writer.write(batchOf(numbered(51, 50), 51));
    assert.notEqual(await reportedError(opened, writing, "retrying"), "");
    await running.run();
    assert.equal((await writing).written, 50);
    assert.equal(updates.at(-1)?.state, "running");
    const numbers = (await running.read()).slice(already);
    assert.deepEqual(
      [...new Set(numbers)],
      Array.from({ length: 100 }, (_, index) => index + 1),
    );
    if (kind.isExact) assert.equal(numbers.length, 100);
  });

  test("writes all messages in order after a timeout", async (running, t) => {
    if (running.hang === undefined) return t.skip("this sink cannot be suspended");
    await using opened = openWriter(kind.name, running, slowMilliseconds);
    const { writer } = opened;
    await writer.write(batchOf(numbered(101, 2), 101));
    await running.hang(true);
    const writing = writer.write(batchOf(numbered(103, 2), 103));
    try {
      await reportedError(opened, writing, "retrying");
    } finally {
      // Later tests need a responsive sink.
      await running.hang(false);
    }
    assert.equal((await writing).written, 2);
    // The write that timed out may have succeeded too.
    await assertLast(kind, running, [101, 102, 103, 104]);
  });

  test("recovers after the sink restarts", async (running, t) => {
    if (running.stop === undefined || running.run === undefined) return t.skip("this sink is not a separate process");
    await using opened = openWriter(kind.name, running, kind.timeoutMilliseconds);
    await opened.writer.write(batchOf(numbered(111, 2), 111));
    await running.stop();
    const writing = opened.writer.write(batchOf(numbered(113, 2), 113));
    assert.notEqual(await reportedError(opened, writing, "retrying"), "");
    await running.run();
    assert.equal((await writing).written, 2);
    await assertLast(kind, running, [111, 112, 113, 114]);
  });

  if (!kind.isExact) return;
  test("deduplicates a batch that is written twice", async (running) => {
    await using opened = openWriter(kind.name, running);
    const batch = batchOf(numbered(201, 3), 201);
    await opened.writer.write(batch);
    await opened.writer.write(batch);
    assert.deepEqual((await running.read()).slice(-3), [201, 202, 203]);
  });
}

/** Declares the tests of rejected rows and of a full server. */
export function testRefusals(kind: SinkTraits, test: DeclareTest): void {
  if (kind.hasUniqueNumbers === true) {
    test("rejects a conflicting message, but not a retried one", async (running) => {
      await using opened = openWriter(kind.name, running);
      const first = numbered(501, 1);
      await opened.writer.write(batchOf(first, 501));
      // The first message is a retry after a lost response. The second is a new message with a duplicate number.
      const { written, dead } = await opened.writer.write(batchOf([...first, ...first, ...numbered(502, 1)], 501));
      assert.equal(written, 2);
      assert.deepEqual(
        dead.map(({ index }) => index),
        [1],
      );
      assert.match(dead[0]?.reason ?? "", /duplicate/i);
      assert.deepEqual((await running.read()).slice(-2), [501, 502]);
    });
  }

  const { refused } = kind;
  if (refused !== null) {
    test("makes only the rejected message a dead letter", async (running) => {
      await using opened = openWriter(kind.name, running);
      const payloads = numbered(601, 9).toSpliced(5, 1, refused);
      const { written, dead } = await opened.writer.write(batchOf(payloads, 601));
      assert.equal(written, 8);
      assert.deepEqual(
        dead.map(({ index }) => index),
        [5],
      );
      assert.notEqual(dead[0]?.reason, "");
      assert.deepEqual((await running.read()).slice(-3), [607, 608, 609]);
    });
  }

  test("waits while the system is full", async (running, t) => {
    if (running.setFull === undefined) return t.skip("it cannot be filled here");
    await running.setFull(true);
    await using opened = openWriter(kind.name, running);
    const writing = opened.writer.write(batchOf(numbered(701, 2), 701));
    try {
      assert.notEqual(await reportedError(opened, writing, "retrying"), "");
    } finally {
      // Later tests need free space.
      await running.setFull(false);
    }
    assert.equal((await writing).written, 2);
    await assertLast(kind, running, [701, 702]);
  });
}
