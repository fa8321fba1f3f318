import assert from "node:assert/strict";
import { it } from "node:test";
import { startTestApi } from "../../../../test/kit/api-under-test.ts";
import { ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import { TopicExplorers } from "./topic-explorer.ts";

it("stops collecting and frees its memory 30 seconds after the last request", async () => {
  await using api = await startTestApi();
  const { broker } = api.admin;
  await broker.publish({ topic: "a", payload: "1", retain: true });
  const ended = Promise.withResolvers<void>();
  const call: Broker["call"] = (name, args) => {
    if (name === "topicActivity" && Object.hasOwn(args ?? {}, "end")) ended.resolve();
    return broker.call(name, args);
  };
  const [clock, room] = [new ManualClock(), { levelBytes: 10_000, historyBytes: 10_000 }];
  await new TopicExplorers({ broker: { call }, clock, logger: silentLogger }, room).open(null).refresh();
  assert.ok(room.levelBytes < 10_000);
  clock.advance(31_000);
  await ended.promise;
  assert.deepEqual(room, { levelBytes: 10_000, historyBytes: 10_000 });
});
