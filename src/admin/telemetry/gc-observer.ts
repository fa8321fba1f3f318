import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import type { collectionKinds } from "./metrics/process-metrics.ts";

type CollectionKind = (typeof collectionKinds)[number];

const kindNames: ReadonlyMap<number, CollectionKind> = new Map([
  [constants.NODE_PERFORMANCE_GC_MINOR, "minor"],
  [constants.NODE_PERFORMANCE_GC_MAJOR, "major"],
  [constants.NODE_PERFORMANCE_GC_INCREMENTAL, "incremental"],
  [constants.NODE_PERFORMANCE_GC_WEAKCB, "weakcb"],
]);

/** Reports the duration of each garbage collection, in seconds. */
export class CollectionObserver {
  readonly #observer: PerformanceObserver;

  constructor(observe: (kind: CollectionKind, seconds: number) => void) {
    // The observer in prom-client reads only the first entry of each batch.
    this.#observer = new PerformanceObserver((list) => {
      for (const entry of list.getEntries()) {
        const kind = kindNames.get(kindOf(entry));
        if (kind !== undefined) observe(kind, entry.duration / 1000);
      }
    });
    this.#observer.observe({ entryTypes: ["gc"] });
  }

  stop(): void {
    this.#observer.disconnect();
  }
}

function kindOf(entry: PerformanceEntry): number {
  const { detail } = entry as { readonly detail?: { readonly kind?: number } };
  return detail?.kind ?? -1;
}
