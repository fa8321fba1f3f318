import assert from "node:assert/strict";
import { it } from "node:test";

import { ManualClock, nextTurn, silentLogger } from "../../../foundation/base/mod.ts";
import { StateTopics } from "./state-topics.ts";

it("a bridge's state is not retried after the flows have stopped", async () => {
  const clock = new ManualClock();
  const attempts: PromiseWithResolvers<number>[] = [];
  const publish = (): Promise<number> => {
    const attempt = Promise.withResolvers<number>();
    attempts.push(attempt);
    return attempt.promise;
  };
  const refuseAll = async (): Promise<void> => {
    await nextTurn();
    for (const { resolve } of attempts) resolve(0);
    await nextTurn();
  };
  const states = new StateTopics({ clock, publish, logger: silentLogger });
  states.set({ topic: "state", isConnected: true, publisherId: "bridge" });
  await refuseAll();
  states.set({ topic: "state", isConnected: false, publisherId: "bridge" });
  const stopped = states.stop();
  for (let round = 0; round < 4; round++) {
    clock.advance(1000);
    await refuseAll();
  }
  await stopped;
  assert.equal(attempts.length, 2);
});
