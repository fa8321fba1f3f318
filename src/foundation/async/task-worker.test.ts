import assert from "node:assert/strict";
import { it } from "node:test";
import { ManualClock } from "../base/mod.ts";
import { runInWorker, TaskWorker, WorkerPool, type WorkerSpec } from "./task-worker.ts";

function specOf(code: string): WorkerSpec {
  const source = `import { parentPort, threadId, workerData } from "node:worker_threads"; ${code}`;
  return { program: new URL(`data:text/javascript,${encodeURIComponent(source)}`), name: "test" };
}

const replyWithThreadId = specOf(`parentPort.on("message", (task) => {
  if (task === "throw") throw new Error("task failed");
  if (task !== "hang") parentPort.postMessage(threadId);
});`);

it("a one-shot thread gets its data, and the environment only on request", async () => {
  const spec = { ...specOf(`parentPort.postMessage([workerData, "PATH" in process.env]);`), workerData: 7 };
  assert.deepEqual(await runInWorker(spec), [7, false]);
  assert.deepEqual(await runInWorker({ ...spec, inheritsEnv: true }), [7, true]);
});

it("a thread that exits without a result rejects its task and all later ones", async () => {
  const worker = new TaskWorker<string, number>(specOf(""));
  await assert.rejects(worker.run("first"), /the test thread has exited/);
  await assert.rejects(worker.run("second"), /the test thread has exited/);
});

it("a pool runs concurrent tasks in separate threads, and reuses a thread until its idle timeout", async () => {
  const clock = new ManualClock();
  const pool = new WorkerPool<string, number>(replyWithThreadId, clock, 1000);
  const ids = await Promise.all([pool.run("id"), pool.run("id")]);
  assert.notEqual(ids[0], ids[1]);
  clock.advance(999);
  assert.equal(await pool.run("id"), ids[0]);
  clock.advance(1000);
  assert.equal(ids.includes(await pool.run("id")), false);
  await pool.stopAll();
});

it("a pool replaces a thread that has thrown", async () => {
  const pool = new WorkerPool<string, number>(replyWithThreadId, new ManualClock(), 1000);
  await assert.rejects(pool.run("throw"), /task failed/);
  assert.ok((await pool.run("id")) > 0);
  await pool.stopAll();
});

it("stopping a pool rejects its running tasks", async () => {
  const pool = new WorkerPool<string, number>(replyWithThreadId, new ManualClock(), 1000);
  const result = pool.run("hang");
  void pool.stopAll();
  await assert.rejects(result, /the test thread was stopped/);
});
