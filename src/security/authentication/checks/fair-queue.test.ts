import assert from "node:assert/strict";
import { it } from "node:test";
import { FairQueue } from "./fair-queue.ts";

/** Adds tasks written as `NETWORK USER`, and returns what happened to them, in order. */
async function eventsOf(tasks: readonly string[], waitingMax = 100): Promise<string[]> {
  const queue = new FairQueue({ concurrentMax: 1, waitingMax });
  const events: string[] = [];
  const { promise, resolve } = Promise.withResolvers<string[]>();
  const note = (event: string): void => {
    if (events.push(event) === tasks.length) resolve(events);
  };
  for (const name of tasks) {
    const [network = "", userName = "", state] = name.split(" ");
    const drop = (reason: string): void => note(`${reason} ${name}`);
    queue.add({ network, userName, isWanted: () => state !== "gone", run: async () => note(name), drop });
  }
  return promise;
}

const many = (nameOf: (index: number) => string): string[] => Array.from({ length: 20 }, (_, index) => nameOf(index));

const floods = {
  "one address": many((index) => `a u${index}`),
  "one user at the same address": many(() => "b eve"),
  "one user at many addresses": many((index) => `n${index} eve`),
  "another address with the same user name": many(() => "a ann"),
};

for (const [name, flood] of Object.entries(floods)) {
  it(`${name} does not delay another login`, async () => {
    assert.ok((await eventsOf([...flood, "b ann"])).indexOf("b ann") <= 2);
  });

  it(`${name} does not keep another login out of a full queue`, async () => {
    assert.ok((await eventsOf([...flood, "b ann", ...flood], 8)).includes("b ann"));
  });
}

it("a fleet behind one address is served in order of arrival", async () => {
  assert.deepEqual(await eventsOf(floods["one address"]), floods["one address"]);
});

it("a task without a client neither runs nor takes a slot", async () => {
  assert.deepEqual(await eventsOf(["a 1", "a 2 gone", "a 3"], 1), ["a 1", "abandoned a 2 gone", "a 3"]);
});
