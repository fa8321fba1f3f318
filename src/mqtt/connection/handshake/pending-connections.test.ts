import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { MemoryListener, Turn } from "../../../network/transport/mod.ts";
import { listenedMax, silentMilliseconds, type PendingConnection, PendingConnections } from "./pending-connections.ts";

/** Unauthenticated clients of a crowd, and which of them are paused. */
class Crowd {
  readonly clock = new ManualClock();
  readonly pendingConnections: PendingConnections;
  readonly paused = new Set<PendingConnection>();
  turns = 0;

  constructor() {
    const { clock } = this;
    this.pendingConnections = new PendingConnections({
      now: () => clock.now(),
      wake: () => this.turns++,
      after: (milliseconds, run) => clock.after(milliseconds, run),
    });
  }

  come(count: number): PendingConnection[] {
    return Array.from({ length: count }, () => {
      const listener = new MemoryListener(new Turn(() => 0, setImmediate), (accepted) => {
        const pending = { channel: accepted };
        accepted.pause = () => void this.paused.add(pending);
        accepted.resume = () => void this.paused.delete(pending);
        come.push(pending);
        return null;
      });
      const come: PendingConnection[] = [];
      listener.connect();
      const [pending] = come as [PendingConnection];
      this.pendingConnections.enter(pending);
      return pending;
    });
  }

  /** The places of those that are listened to. */
  heard(all: readonly PendingConnection[]): number[] {
    return all.flatMap((pending, index) => (this.paused.has(pending) ? [] : [index]));
  }
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);

test("a few pending connections are all read, and cost no turn and no timer", () => {
  const crowd = new Crowd();
  const all = crowd.come(listenedMax);
  crowd.clock.advance(10 * silentMilliseconds);
  crowd.pendingConnections.endTurn();
  assert.deepEqual([crowd.heard(all), crowd.turns], [range(0, listenedMax), 0]);
});

test("in a burst, one turn's share of connections is read, and the others follow in order", () => {
  const crowd = new Crowd();
  const all = crowd.come(3 * listenedMax);
  assert.deepEqual(crowd.heard(all), range(0, listenedMax));
  for (const pending of all.slice(0, 10)) crowd.pendingConnections.leave(pending);
  assert.deepEqual(crowd.heard(all), range(0, listenedMax), "the turn is not over");
  crowd.pendingConnections.endTurn();
  assert.deepEqual(crowd.heard(all), range(0, listenedMax + 10));
  for (const pending of all.slice(10, listenedMax + 10)) crowd.pendingConnections.leave(pending);
  crowd.pendingConnections.endTurn();
  assert.deepEqual(crowd.heard(all), range(0, 2 * listenedMax + 10));
});

test("a silent connection yields its slot, and is read again after all others", () => {
  const crowd = new Crowd();
  const all = crowd.come(2 * listenedMax + 1);
  crowd.pendingConnections.endTurn();
  const rounds: number[][] = [];
  for (let round = 0; round < 4; round++) {
    const { turns } = crowd;
    crowd.clock.advance(silentMilliseconds);
    assert.ok(crowd.turns > turns, "a turn comes by itself");
    crowd.pendingConnections.endTurn();
    rounds.push(crowd.heard(all));
  }
  const [one, two, last] = [listenedMax, 2 * listenedMax, 2 * listenedMax];
  assert.deepEqual(rounds[0], range(one, two));
  assert.deepEqual(rounds[1], [...range(0, one - 1), last]);
  assert.deepEqual(rounds[2], range(one - 1, two - 1));
  assert.deepEqual(rounds[3], [...range(0, one - 2), two - 1, last]);
});

test("a connection that has been read for a shorter time keeps its slot", () => {
  const crowd = new Crowd();
  const all = crowd.come(2 * listenedMax);
  crowd.clock.advance(silentMilliseconds - 1);
  crowd.pendingConnections.endTurn();
  assert.deepEqual(crowd.heard(all), range(0, listenedMax));
});

test("a connection that closes while it waits is resumed and forgotten", () => {
  const crowd = new Crowd();
  const all = crowd.come(listenedMax + 2);
  crowd.pendingConnections.leave(all[listenedMax] as PendingConnection);
  assert.equal(crowd.paused.has(all[listenedMax] as PendingConnection), false);
  for (const pending of all) crowd.pendingConnections.leave(pending);
  crowd.come(listenedMax);
  assert.equal(crowd.paused.size, 0, "every slot is free, and no connection waits");
});
