import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ClaimClock } from "./claim-clock.ts";

const start = 1_795_000_000_000;

describe("the clock of claims", () => {
  it("orders claims by time on shards that have not communicated yet", () => {
    const busy = new ClaimClock(0, () => start);
    for (let count = 0; count < 5; count++) busy.tick();
    assert.ok(new ClaimClock(1, () => start + 1).tick() > busy.tick());
  });

  it("makes timestamps that are later than all that were seen, even if the wall clock goes back", () => {
    let now = start;
    const clock = new ClaimClock(3, () => now);
    const before = clock.tick();
    now -= 60_000;
    assert.ok(clock.tick() > before);
    const other = new ClaimClock(4, () => now);
    other.saw(before);
    assert.ok(other.tick() > before);
  });

  it("makes timestamps that differ from shard to shard", () => {
    const timestamps = Array.from({ length: 64 }, (_, shard) => new ClaimClock(shard, () => start).tick());
    assert.equal(new Set(timestamps).size, 64);
  });

  it("lets a claim that no other shard has seen lose against every later claim", () => {
    const { quiet } = new ClaimClock(0, () => start);
    assert.ok(new ClaimClock(0, () => start).tick() >= quiet);
  });

  it("lets a client go from a machine whose clock is ahead to one whose clock is right", () => {
    const wall = Date.UTC(2026, 0, 1);
    const [ahead, right] = [new ClaimClock(0, () => wall + 5000), new ClaimClock(1, () => wall)];
    right.saw(ahead.heartbeat());
    const there = ahead.quiet;
    assert.ok(right.tick() > there);
  });
});
