import assert from "node:assert/strict";
import { it } from "node:test";
import { nextTurn } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import type { OutgoingMessage } from "../../../mqtt/hooks/mod.ts";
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

it("bulk data in a list of messages waits for the links, and stays in order", async () => {
  const published: string[] = [];
  const publish = async ({ topic, paced }: OutgoingMessage): Promise<object> => {
    if (paced === true) await nextTurn();
    published.push(paced === true ? `${topic} paced` : topic);
    return { outcome: "matched" };
  };
  const sizes = [1, 1_000_000, 200_000, 200_000, 1];
  const messages = sizes.map((size, index) => ({ topic: `${index}`, payload: Buffer.alloc(size) }));
  assert.equal((await publishAll({ publish } as unknown as Broker, messages)).length, 5);
  assert.deepEqual(published, ["0", "1 paced", "2", "3 paced", "4"]);
});
