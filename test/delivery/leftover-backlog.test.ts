// An offline worker's backlog can remain on another shard than its session; see "Leftover backlogs" in
// docs/internals/delivery.md. The tests check each publisher's order, which the model does not check while a worker
// reconnects.
import assert from "node:assert/strict";
import { test } from "node:test";
import { violationsOf } from "./check-history.ts";
import type { Step } from "./history.ts";
import { runHistory } from "./run-history.ts";
import { connect, pool, repeat, settle, subscriber } from "./steps.ts";
import type { Trace } from "./trace.ts";

/** Each shard has a publisher of the same name. */
const shardOf = { other: 0, backlog: 1, session: 2 } as const;
type Place = keyof typeof shardOf;

async function* tracesOf(schedules: number, stepsOf: (schedule: number) => (Step | Step[])[]): AsyncGenerator<Trace> {
  const publishers = Object.entries(shardOf).map(([client, shard]) => connect(client, { shard }));
  for (let schedule = 1; schedule <= schedules; schedule++) {
    const setup = { shards: 3, durable: true, settings: {}, schedule };
    yield await runHistory({ setup, steps: [...publishers, ...stepsOf(schedule).flat()] });
  }
}

function job(client: Place): Step {
  return { do: "publish", client, topic: "job/0", qos: 1 };
}

function worker(place: Place): Step {
  return connect("w", { shard: shardOf[place] });
}

function offlineMember(client: string, place: Place): Step[] {
  return [...subscriber(client, pool, { shard: shardOf[place] }), { do: "disconnect", client }, settle];
}

function run(passes: number): Step {
  return { do: "run", passes };
}

/** The worker connects to another shard, which requests 32 of the 40 jobs, and leaves. */
const shortVisit: Step[] = [
  ...offlineMember("w", "backlog"),
  ...repeat(40, job("other")),
  settle,
  connect("w", { shard: shardOf.session, slow: true, receiveMaximum: 1 }),
  settle,
  { do: "disconnect", client: "w" },
];

/** The session of the member on the backlog's shard ends. */
function endedMember(jobs: number): Step[] {
  return [
    ...offlineMember("w", "session"),
    ...offlineMember("b", "backlog"),
    ...repeat(jobs, job("other")),
    settle,
    connect("b", { shard: shardOf.backlog, cleanStart: true }),
  ];
}

function isInPublisherOrder({ deliveries }: Trace): boolean {
  const jobs = [...new Set(deliveries.flatMap(({ message }) => message ?? []))];
  return jobs.every(
    ({ id, connection }, index) => !jobs.slice(index).some((late) => late.connection === connection && late.id < id),
  );
}

for (const [name, leftover] of Object.entries({ "a short visit": shortVisit, "a member's end": endedMember(1) })) {
  test(`after ${name}, only the jobs of different publishers swap`, async () => {
    const steps = [leftover, settle, job("session"), settle, job("other"), settle, worker("session")];
    for await (const trace of tracesOf(10, () => steps)) {
      assert.deepEqual(violationsOf(trace), [], trace.log.join("; "));
      assert.ok(isInPublisherOrder(trace), trace.log.join("; "));
    }
  });
}

const histories: Record<string, (schedule: number) => (Step | Step[])[]> = {
  "beside its session, while a job is being published": (schedule) => [
    [...endedMember(1), settle],
    [job("session"), worker("session"), run(1 + (schedule % 3)), job("session"), run(1), job("session")],
  ],
  "beside the backlog": () => [endedMember(1), settle, job("other"), settle, worker("backlog")],
  "to a third shard, just after the other member's end": (schedule) => [
    endedMember(80),
    run(2 * schedule),
    worker("other"),
  ],
};

for (const [name, stepsOf] of Object.entries(histories)) {
  test(`a leftover backlog keeps each publisher's order if the worker reconnects ${name}`, async () => {
    for await (const trace of tracesOf(20, stepsOf)) {
      assert.deepEqual(violationsOf(trace), [], trace.log.join("; "));
      assert.ok(isInPublisherOrder(trace), trace.log.join("; "));
    }
  });
}
