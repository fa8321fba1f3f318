import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { performance, PerformanceObserver } from "node:perf_hooks";
import { fileURLToPath } from "node:url";
import type { LoopPause, LoopReport } from "../harness/loop-pauses.ts";
import type { LoadedAddon } from "../../src/network/transport/mod.ts";

// Loaded into a broker with --import: traces its event loop, and answers "pauses" with a LoopReport. At any other
// message it forgets what was before. Between two looks at the network the loop either waits, which the native
// transport counts, or makes every client wait.

type NativeAddon = NonNullable<LoadedAddon["addon"]>;
type NativeHandle = InstanceType<NativeAddon["Transport"]>;
type NativeOptions = ConstructorParameters<NativeAddon["Transport"]>[0];

/** Shorter ones are no pauses. */
const pauseMilliseconds = 0.5;
const kept = 1000;

const pauses: LoopPause[] = [];
const collections: { readonly start: number; readonly end: number }[] = [];
const addonFile = new URL("../../native/.build/akasa-transport.node", import.meta.url);

/** Processor time of this thread in milliseconds. */
function used(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

function trace(options: NativeOptions, open: (options: NativeOptions) => NativeHandle): NativeHandle {
  let last = { now: performance.now(), waited: 0, used: used() };
  const onBatch = (count: number): void => {
    const next = { now: performance.now(), waited: handle.waited(), used: used() };
    const busy = next.now - last.now - (next.waited - last.waited);
    if (busy >= pauseMilliseconds && pauses.length < kept) {
      pauses.push({
        start: last.now,
        end: next.now,
        busy,
        worked: Math.min(busy, next.used - last.used),
        collected: 0,
      });
    }
    last = next;
    options.onBatch(count);
  };
  const handle = open({ ...options, onBatch });
  return handle;
}

if (existsSync(addonFile)) {
  const addon = createRequire(import.meta.url)(fileURLToPath(addonFile)) as NativeAddon;
  const { Transport } = addon;
  // Whoever loads the addon later gets this one. What a constructor returns takes the place of the new object.
  Object.assign(addon, {
    Transport: function TracedTransport(options: NativeOptions): NativeHandle {
      return trace(options, (traced) => new Transport(traced));
    },
  });
}

new PerformanceObserver((list) => {
  for (const { startTime, duration } of list.getEntries()) {
    if (collections.length < kept) collections.push({ start: startTime, end: startTime + duration });
  }
}).observe({ entryTypes: ["gc"] });

/** Milliseconds of garbage collection within a pause. */
function collectedIn({ start, end }: LoopPause): number {
  return collections.reduce(
    (sum, collection) => sum + Math.max(0, Math.min(end, collection.end) - Math.max(start, collection.start)),
    0,
  );
}

process.on("message", (message) => {
  // To work out a report takes long itself, so what nobody wants to know is forgotten instead.
  const wanted = message === "pauses" ? pauses.map((pause) => ({ ...pause, collected: collectedIn(pause) })) : null;
  pauses.length = 0;
  collections.length = 0;
  if (wanted !== null) process.send?.(wanted satisfies LoopReport);
});
// The channel must not keep a broker alive that wants to end.
process.channel?.unref();
