import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import type { LinkStatus } from "../../shard/mod.ts";
import { clientAddresses } from "./client-addresses.ts";
import { ClusterDrain, type DrainableShard } from "./cluster-drain.ts";

/** A node with this many clients in each shard. A negative number is a shard that never responds. */
function nodeWith(...clients: number[]) {
  const clock = new ManualClock();
  const targets = [{}];
  const links: LinkStatus[] = [];
  const shardOf = (shard: number): DrainableShard => {
    return (step) => {
      const before = clients[shard] ?? 0;
      if (before < 0) return new Promise(() => {});
      const moved = Math.min(before, step?.clients ?? 0);
      clients[shard] = before - moved;
      return Promise.resolve({ moved, remaining: before - moved, heldWills: 0 });
    };
  };
  const settings = {
    drain_delay_seconds: 0,
    drain_clients_per_second: 10,
    drain_timeout_seconds: 20,
    drain_will_delay_seconds: 10,
  };
  const drain = new ClusterDrain({
    settings,
    shards: () => new Map(clients.map((_, shard) => [shard, shardOf(shard)])),
    targets: () => targets,
    links: () => links,
    onChanged: () => {},
    clock,
    logger: silentLogger,
  });
  const advance = async (milliseconds: number): Promise<void> => {
    for (let passed = 0; passed < milliseconds; passed += 100) {
      await nextTurn();
      clock.advance(100);
    }
    await nextTurn();
  };
  /** Starts a shutdown. The result says whether its drain has ended. */
  const shutDown = (): { hasEnded: boolean } => {
    const result = { hasEnded: false };
    void drain.change({ kind: "shutdown" }).then(() => (result.hasEnded = true));
    return result;
  };
  return { settings, drain, clients, targets, links, advance, shutDown };
}

test("the rate of a drain applies to all shards together", async () => {
  const { drain, clients, advance } = nodeWith(4, 100);
  await drain.change({ kind: "start", clientsPerSecond: 5 });
  await advance(2000);
  assert.deepEqual(clients, [0, 94]);
});

test("a drain moves no client until the delay has passed, and a shutdown does not restart the delay", async () => {
  const { settings, drain, clients, advance, shutDown } = nodeWith(100);
  settings.drain_delay_seconds = 8;
  await drain.change({ kind: "start" });
  await advance(8000);
  assert.deepEqual([drain.isDraining, clients], [true, [100]]);
  shutDown();
  await advance(1000);
  assert.deepEqual(clients, [90]);
});

test("a long delay leaves half of a shutdown's timeout for moving the clients", async () => {
  const { settings, clients, advance, shutDown } = nodeWith(50);
  settings.drain_delay_seconds = 3600;
  shutDown();
  await advance(10_000);
  assert.deepEqual(clients, [50]);
  await advance(5000);
  assert.deepEqual(clients, [0]);
});

test("a cancelled drain disconnects no more clients", async () => {
  const { drain, clients, advance } = nodeWith(100);
  await drain.change({ kind: "start" });
  await advance(1000);
  await drain.change({ kind: "cancel" });
  await advance(1000);
  assert.deepEqual(clients, [90]);
});

test("a drain does not start, and pauses, while no other node can take clients", async () => {
  const { drain, clients, targets, advance } = nodeWith(100);
  await drain.change({ kind: "start" });
  targets.pop();
  await advance(1000);
  assert.deepEqual(clients, [100]);
  await assert.rejects(drain.change({ kind: "start" }), /no other node/);
});

test("a shutdown raises the rate evenly to finish within the timeout", async () => {
  const { clients, advance, shutDown } = nodeWith(20_000);
  const shutdown = shutDown();
  await advance(10_000);
  assert.ok(Math.abs((clients[0] ?? 0) - 10_000) < 200, `${clients[0]}`);
  await advance(10_000);
  assert.deepEqual([clients, shutdown.hasEnded], [[0], true]);
});

test("a hung shard does not extend a shutdown beyond the timeout", async () => {
  const { clients, advance, shutDown } = nodeWith(-1, 1000);
  const shutdown = shutDown();
  await advance(22_500);
  assert.deepEqual([clients[1], shutdown.hasEnded], [0, true]);
});

test("a node without clients shuts down immediately", async () => {
  const { advance, shutDown } = nodeWith(0, 0);
  const shutdown = shutDown();
  await advance(0);
  assert.equal(shutdown.hasEnded, true);
});

for (const [end, change, milliseconds] of [
  ["the message has arrived", { pendingBytes: 100 }, 100],
  ["the link stalls", { state: "stalled" }, 100],
  ["the timeout", {}, 15_000],
] as const) {
  test(`a shutdown waits for a large message on a slow link until ${end}`, async () => {
    const { links, advance, shutDown } = nodeWith(0);
    const slow = { state: "slow", delaySeconds: 2, pendingBytes: 12_000_000 } as const;
    links.push(slow);
    const shutdown = shutDown();
    await advance(5000);
    assert.equal(shutdown.hasEnded, false);
    links[0] = { ...slow, ...change };
    await advance(milliseconds);
    assert.equal(shutdown.hasEnded, true);
  });
}

test("a shutdown stops draining when the other nodes are stopping too", async () => {
  const { targets, advance, shutDown } = nodeWith(100);
  const shutdown = shutDown();
  await advance(300);
  targets.pop();
  await advance(100);
  assert.equal(shutdown.hasEnded, true);
});

test("a node's client address combines its host name or server_reference with the listener's port", () => {
  const { listeners } = createConfig({ listeners: { mqtt: { addr: "0.0.0.0:1883" } }, auth: { enable: false } });
  const addressWith = (reference: string | null, name = "mqtt-1:7000"): string | undefined =>
    clientAddresses({ listeners, cluster: { server_reference: reference } }, name)["mqtt"];
  assert.equal(addressWith(null), "mqtt-1:1883");
  assert.equal(addressWith(null, "[fd00::1]"), "[fd00::1]:1883");
  assert.equal(addressWith("example.com"), "example.com:1883");
  assert.equal(addressWith("example.com:443"), "example.com:443");
});
