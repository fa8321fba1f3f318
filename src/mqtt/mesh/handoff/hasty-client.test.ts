import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../foundation/base/mod.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

test("a client that connects to one shard after the other, and waits for none, keeps its session", async () => {
  for (let seed = 1; seed <= 100; seed++) {
    await using cluster = new MemoryCluster({ shards: 3, seed });
    const random = new SeededRandom(seed);
    const connect = (): MemoryClient => {
      const stream = cluster.stream(random.below(3));
      stream.connect("c", { cleanStart: false, properties: { sessionExpiryInterval: 1000 } });
      return stream;
    };
    let client = connect();
    await cluster.settled();
    for (let times = 0; times < 60; times++) {
      if (random.below(3) === 0) client.peer.destroy();
      else client = connect();
      for (let passes = random.below(4); passes > 0; passes--) await cluster.pass();
    }
    await cluster.settled();
    const last = connect();
    await cluster.settled();
    assert.deepEqual(last.words(), ["connack present"], `seed ${seed}`);
  }
});
