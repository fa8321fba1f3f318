import assert from "node:assert/strict";
import { test } from "node:test";
import { type Loop, TimerWheel } from "../../foundation/base/mod.ts";
import { Statistics } from "../../mqtt/session/mod.ts";
import { ClientConflicts } from "./client-conflicts.ts";

/** Reports one takeover per address, five seconds apart, each of the connection that caused the previous takeover. */
function afterTakeovers(addresses: readonly string[], { wasAlive = true, gap = 0 } = {}) {
  let now = 0;
  const wheel = new TimerWheel(100, 0, assert.ifError);
  const statistics = new Statistics();
  const loop: Pick<Loop, "now" | "wheel"> = { now: () => now, wheel };
  const conflicts = new ClientConflicts(loop, statistics);
  for (const address of addresses) {
    const connectedAt = now + gap;
    now += 5000;
    conflicts.add([{ clientId: "c", address, userName: null, connectedAt, takenOverAt: now, wasAlive }]);
  }
  const advance = (milliseconds: number): void => wheel.advance((now += milliseconds));
  return { addresses: () => conflicts.list({})[0]?.addresses ?? null, statistics, advance };
}

const oneHost = ["192.0.2.1:1", "192.0.2.1:2", "192.0.2.1:3"];
const twoHosts = ["192.0.2.1:1", "[2001:db8::1]:2"];

test("two hosts that disconnect each other are a conflict", () => {
  assert.deepEqual(afterTakeovers([...twoHosts, "192.0.2.1:3"]).addresses(), ["192.0.2.1:3", "[2001:db8::1]:2"]);
});

test("two programs on one host are a conflict", () => {
  assert.deepEqual(afterTakeovers(oneHost).addresses(), ["192.0.2.1:3", "192.0.2.1:2"]);
});

test("a device that takes over its own stale connections is no conflict, even from new addresses", () => {
  assert.equal(afterTakeovers([...oneHost, ...oneHost, ...twoHosts], { wasAlive: false }).addresses(), null);
});

test("a device whose close occasionally arrives after its next CONNECT is no conflict", () => {
  assert.equal(afterTakeovers(oneHost, { gap: 3000 }).addresses(), null);
});

test("two hosts that reset their connections are a conflict if they keep alternating", () => {
  assert.equal(afterTakeovers([...twoHosts, ...twoHosts, ...twoHosts], { wasAlive: false }).addresses()?.length, 2);
});

test("a conflict ends five minutes after its last takeover", () => {
  const { addresses, statistics, advance } = afterTakeovers(twoHosts);
  assert.equal(statistics.clientIdConflicts, 1);
  advance(301_000);
  assert.deepEqual([addresses(), statistics.clientIdConflicts], [null, 0]);
});
