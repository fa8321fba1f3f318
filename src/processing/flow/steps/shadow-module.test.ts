import assert from "node:assert/strict";
import { it } from "node:test";

import { ManualClock } from "../../../foundation/base/mod.ts";
import type { ShadowStats } from "../../rules/mod.ts";
import { readBatch } from "../batch.ts";
import { batchOf } from "../../../../test/contract/flow/system-under-test.ts";
import type { StepModule } from "./step-module.ts";
import { type LiveRun, ShadowModule } from "./shadow-module.ts";
import { StepMessage } from "./step-message.ts";

/** Messages that the program in use has passed on. */
function runOf(...payloads: readonly string[]): LiveRun {
  const messages = readBatch(batchOf(payloads, 1)).map(
    ({ number, publication }, place) => new StepMessage({ place, number }, number, publication),
  );
  return { messages, results: messages, problems: new Map() };
}

class Tried {
  readonly clock = new ManualClock();
  /** What the file of the program holds. */
  version = "1";
  readonly #shadow: ShadowModule;
  #reading: ShadowStats | null = null;

  constructor(run: StepModule["run"]) {
    const versionNow = (): string => this.version;
    const step: StepModule = {
      together: { messages: 64, bytes: 1e6, triesEach: false },
      get version() {
        return versionNow();
      },
      run,
      reload: async () => {},
      handOver: () => null,
      close: () => {},
    };
    this.#shadow = new ShadowModule({
      open: () => Promise.resolve(step),
      clock: this.clock,
      onStats: (reading) => void (this.#reading = reading),
      onRun: () => {},
    });
  }

  /** How it compares when it has had these messages, too. */
  offer(run: LiveRun): Promise<ShadowStats> {
    this.#shadow.offer(run);
    return this.told();
  }

  /** The next reading. */
  async told(): Promise<ShadowStats> {
    await new Promise((resolve) => setImmediate(resolve));
    this.clock.advance(500);
    return this.#reading ?? assert.fail("nothing was told");
  }
}

it("a program in shadow is compared message by message, and its differences are shown", async () => {
  const tried = new Tried(async (messages) =>
    messages.flatMap(({ publication }, source) => {
      const payload = publication.payload.toString();
      if (payload === "fails") throw new Error("it does not like this one");
      const result = { source, qos: 1, retain: false, reasonCode: 0, topic: null, properties: null } as const;
      if (payload === "dropped") return [];
      return [{ ...result, kind: "changed", payload: Buffer.from(payload === "other" ? "changed" : payload) }];
    }),
  );
  const run = runOf("same", "other", "dropped", "fails", "same");
  const { equal, different, failed, skipped, differences } = await tried.offer(run);
  assert.deepEqual([equal, different, failed, skipped], [2, 2, 1, 0]);
  const shown = differences.map(({ payload, live, shadow }) => [payload, live.includes(payload), shadow]);
  const { topic } = run.messages[0]?.publication ?? assert.fail("no message");
  assert.deepEqual(shown, [
    ["other", true, `${topic.name} changed (QoS 1)`],
    ["dropped", true, "filtered out"],
    ["fails", true, "failed: it does not like this one"],
  ]);
  assert.deepEqual(
    run.results.map(({ publication }) => publication.payload.toString()),
    ["same", "other", "dropped", "fails", "same"],
  );
});

it("a program in shadow that takes long to fail is switched off for a minute", async () => {
  const tried: Tried = new Tried(() => {
    tried.clock.advance(400);
    return Promise.reject(new Error("too slow"));
  });
  const run = runOf("1");
  for (let count = 1; count <= 3; count++) assert.equal((await tried.offer(run)).failed, count);
  assert.equal((await tried.offer(run)).skipped, 1);
  tried.clock.advance(60_000);
  assert.equal((await tried.offer(run)).failed, 4);
});

it("a busy shadow module gets no more messages, and does not delay the flow", async () => {
  const tried = new Tried(() => new Promise(() => {}));
  await tried.offer(runOf("1"));
  assert.equal((await tried.offer(runOf("2", "3"))).skipped, 2);
});

it("a shadow module that waits forever is abandoned when its file changes", async () => {
  const tried: Tried = new Tried(() => (tried.version === "1" ? new Promise(() => {}) : Promise.resolve(null)));
  await tried.offer(runOf("1"));
  tried.version = "2";
  assert.equal((await tried.offer(runOf("2"))).equal, 1);
});

it("a program in shadow that has much to do lets other flows have their turn", async () => {
  const parts: number[] = [];
  const tried: Tried = new Tried((messages) => {
    parts.push(messages.length);
    tried.clock.advance(20);
    return Promise.resolve(null);
  });
  await tried.offer(runOf(...Array.from({ length: 150 }, (_, index) => String(index))));
  assert.deepEqual(parts, [64]);
  while (parts.length < 3) await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(parts, [64, 64, 22]);
});

it("a late result of a shadow module is reported without waiting for another message", async () => {
  const end = Promise.withResolvers<null>();
  const tried = new Tried(() => end.promise);
  const before = await tried.offer(runOf("1"));
  end.resolve(null);
  const { equal } = await tried.told();
  assert.deepEqual([before.equal, equal], [0, 1]);
});
