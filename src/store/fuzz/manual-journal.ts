import { ManualClock } from "../../base/mod.ts";
import { healthy, type StoreCondition } from "../admission.ts";
import { EventJournal } from "../event-journal.ts";
import type { EventSink, SinkListener } from "../event-sink.ts";
import { type FlushPolicy, localFlushPolicy } from "../flush-policy.ts";
import type { JournalStatistics } from "../journal.ts";
import { noListener } from "../writer/store-writer.ts";
import type { PackedValues } from "../packed-values.ts";
import { newStatistics } from "../ports/store-message.ts";
import type { Destination } from "../streams/destination.ts";
import type { StreamRequest, StreamResponse } from "../streams/stream-request.ts";
import { MapStore } from "./map-store.ts";

/** A sink whose writes finish when the test calls {@link finish}. */
export class ManualSink implements EventSink {
  readonly statistics: JournalStatistics = newStatistics();
  condition: StoreCondition = healthy;
  listener: SinkListener = noListener;
  /** The events of all finished writes. */
  readonly store: MapStore = new MapStore();
  /** The write in progress. */
  writing: { readonly events: Buffer; readonly fsync: boolean } | null = null;
  /** True to finish each write in a microtask. */
  isAutomatic = false;
  /** Streams that accept messages, but discard them and never report a change. */
  readonly destinations: Destination[] = [];

  write(events: Buffer, fsync: boolean): void {
    this.writing = { events, fsync };
    if (this.isAutomatic) queueMicrotask(() => this.finish());
  }

  /** Finishes the write in progress, if there is one. */
  finish(): void {
    if (this.writing === null) return;
    this.store.apply(this.writing.events);
    this.statistics.commits++;
    this.writing = null;
    this.listener.written();
  }

  readQueue(): Promise<PackedValues> {
    return Promise.resolve(new Uint8Array(0));
  }

  readStreams(request: StreamRequest): Promise<StreamResponse> {
    const { destinations } = this;
    if (destinations.length === 0 || request.kind !== "watch") {
      return Promise.reject(new Error("this sink stores no streams"));
    }
    return request.after < 0 ? Promise.resolve({ version: 0, destinations, statuses: [] }) : new Promise(() => {});
  }

  findFreeBodies(): Promise<never> {
    return Promise.reject(new Error("this sink has no store"));
  }

  recycle(): void {}

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** A journal without a disk. The test controls its waits with {@link pace}, and its writes with {@link sink}. */
export class ManualJournal extends EventJournal {
  readonly pace: ManualClock;
  readonly sink: ManualSink;

  constructor(policy: FlushPolicy = localFlushPolicy) {
    const [pace, sink] = [new ManualClock(), new ManualSink()];
    super(sink, { clock: pace }, policy);
    this.pace = pace;
    this.sink = sink;
  }

  override close(): Promise<void> {
    this.sink.isAutomatic = true;
    this.sink.finish();
    return super.close();
  }
}
