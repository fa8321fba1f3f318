import assert from "node:assert/strict";
import { test } from "node:test";
import type { Lock } from "./job.ts";
import { JobQueue } from "./queue.ts";

interface Sample {
  readonly seconds: number;
  readonly locks: readonly Lock[];
}

const job = (seconds: number, ...locks: Lock[]): Sample => ({ seconds, locks });
const onTwoCores = (...jobs: Sample[]): JobQueue<Sample> => new JobQueue(jobs, 2, ({ seconds }) => seconds);

function takeAll(queue: JobQueue<Sample>, idleFraction = 0): number[] {
  const next = queue.take(idleFraction);
  return next === undefined ? [] : [next.seconds, ...takeAll(queue, idleFraction)];
}

test("a busy machine runs one job per core, longest first", () => {
  assert.deepEqual(takeAll(onTwoCores(job(1), job(3), job(2))), [3, 2]);
});

test("an idle machine runs additional jobs, up to a limit", () => {
  assert.deepEqual(takeAll(onTwoCores(...[1, 2, 3, 4, 5, 6].map((seconds) => job(seconds))), 1), [6, 5, 4, 3, 2]);
});

test("fewer additional jobs run beside a cluster", () => {
  assert.deepEqual(takeAll(onTwoCores(job(1, "cluster"), job(5), job(4), job(3), job(2)), 1), [1, 5, 4, 3]);
});

test("clusters run one at a time, and do not wait for longer jobs", () => {
  const first = job(2, "cluster");
  const queue = onTwoCores(job(9), job(8), job(7), job(1, "cluster"), first);
  assert.deepEqual(takeAll(queue), [2, 9, 8]);
  queue.finish(first);
  assert.deepEqual(takeAll(queue), [1]);
});

test("a job that needs the machine runs alone", () => {
  const other = job(1);
  const queue = onTwoCores(job(9, "machine"), job(8, "machine"), other);
  assert.deepEqual(takeAll(queue, 1), [1]);
  queue.finish(other);
  assert.deepEqual(takeAll(queue, 1), [9]);
  assert.equal(queue.isDone, false);
});
