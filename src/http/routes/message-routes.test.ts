import assert from "node:assert/strict";
import { it } from "node:test";
import type { Broker } from "../../broker/mod.ts";
import { publishAll } from "./message-routes.ts";

it("clients have their turn while a list of messages is published, even if nothing is stored", async () => {
  let turns = 0;
  const turned = (): void => {
    turns++;
    turning = setImmediate(turned);
  };
  let turning = setImmediate(turned);
  const publishedIn: number[] = [];
  const publish = (): Promise<object> => {
    publishedIn.push(turns);
    return Promise.resolve({ outcome: "unmatched" });
  };
  const messages = Array.from({ length: 1000 }, () => ({ topic: "t" }));
  assert.equal((await publishAll({ publish } as unknown as Broker, messages)).length, 1000);
  clearImmediate(turning);
  for (const { length } of Map.groupBy(publishedIn, (turn) => turn).values()) assert.ok(length <= 100, `${length}`);
});
