import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBroker } from "../../../test/fixtures/shard/memory-broker.ts";
import { MemoryUse } from "../../foundation/base/mod.ts";

test("a clean client gets 200 subscriptions when stored data has filled its part of the budget", async () => {
  await using broker = new MemoryBroker();
  const { ledger } = broker.shard.memory;
  while (ledger.admits(MemoryUse.state)) ledger.charge(100_000);
  const client = broker.stream();
  client.connect("backend");
  for (let number = 0; number < 200; number++) client.subscribe(`devices/${number}/+`);
  await broker.settled();
  assert.equal(client.words().filter((word) => word === "suback 2").length, 200);
});
