import assert from "node:assert/strict";
import { it } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import type { StreamEvents } from "../etcd/etcd-client.ts";
import { QuietWatch } from "./quiet-watch.ts";

function quietNode() {
  const clock = new ManualClock();
  const streams: StreamEvents[] = [];
  const stream = { member: 0, close() {}, pause() {}, resume() {}, send() {} };
  const watch = new QuietWatch(
    {
      stream(_method, _message, events) {
        streams.push(events);
        return stream;
      },
    },
    clock,
  );
  /** Runs the reconcile loop, and returns the number of its reads. */
  const readsIn = (seconds: number): number => {
    let reads = 0;
    for (let pass = 0; pass < seconds * 4; pass++) {
      clock.advance(250);
      if (!watch.isReadDue) continue;
      watch.noteRead();
      reads++;
    }
    return reads;
  };
  readsIn(10);
  return { clock, streams, watch, readsIn };
}

it("a quiet node reads the cluster's state once a second", () => {
  assert.equal(quietNode().readsIn(10), 10);
});

it("a change in etcd restores the full rate", () => {
  const { streams, readsIn } = quietNode();
  streams[0]?.onAnswer(Buffer.alloc(0));
  assert.equal(readsIn(2), 8);
});

it("a watch that ends restores the full rate, and is opened again", () => {
  const { streams, readsIn } = quietNode();
  streams[0]?.onEnd();
  assert.deepEqual([readsIn(2), streams.length], [8, 2]);
});

it("a read that hangs ends the quiet, and replaces the watch", () => {
  const { clock, streams, watch, readsIn } = quietNode();
  clock.advance(2000);
  assert.deepEqual([watch.isQuiet(), readsIn(2), streams.length], [false, 8, 2]);
});
