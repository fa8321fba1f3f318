import assert from "node:assert/strict";
import { test } from "node:test";
import { WaitPolicy } from "./wait-policy.ts";

const wait = 0.2;
/** Milliseconds that an input and a turn without one take. */
const perInput = 0.01;
const perTurn = 0.05;

/** Runs turns for some seconds and answers which part of the time was spent waiting. `arrivals` come in some time. */
function waited(arrivals: (passed: number) => number, seconds = 10): number {
  let [now, all, passed, allWorked] = [0, 0, 0, 0];
  const judge = new WaitPolicy(wait, () => allWorked);
  while (now < seconds * 1000) {
    const inputs = arrivals(passed);
    if (inputs === 0) {
      // The loop sleeps until something comes.
      passed = 0.01;
      now += passed;
      continue;
    }
    const worked = perTurn + inputs * perInput;
    now += worked;
    allWorked += worked;
    const slept = judge.after(inputs, now);
    now += slept;
    all += slept;
    passed = worked + slept;
  }
  return all / now;
}

/** So many inputs per millisecond, whatever is answered. */
function offered(rate: number): (passed: number) => number {
  let due = 0;
  return (passed) => {
    due += passed * rate;
    const inputs = Math.floor(due);
    due -= inputs;
    return inputs;
  };
}

test("it waits if much comes from clients that wait for nothing", () => {
  // Of what is left when 60 % of the time are work with it, and 100 % without.
  assert.ok(waited(offered(60)) > 0.25);
});

test("it does not wait while the thread would be idle for a third of its time", () => {
  assert.equal(waited(offered(10)), 0);
});

test("it does not wait at low rates", () => {
  assert.equal(waited(offered(2)), 0);
});

test("it rarely waits for clients that send nothing before they get a response", () => {
  for (const clients of [3, 10, 40]) assert.ok(waited(() => clients) < 0.02, `${clients} clients`);
});

test("it does not wait if so much comes that the loop is never idle", () => {
  assert.equal(
    waited(() => 1000),
    0,
  );
});

test("it waits again some time after the clients that waited for responses have left", () => {
  const open = offered(60);
  let time = 0;
  const both = (passed: number): number => {
    time += passed;
    return time < 5000 ? 5 : open(passed);
  };
  assert.ok(waited(both, 30) > 0.2);
});
