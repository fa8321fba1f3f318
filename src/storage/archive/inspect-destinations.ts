import type { LocalJournal, ReadStreams, StoreView } from "../store/mod.ts";
import type { DestinationSource } from "./archive-line.ts";
import type { OnProgress } from "./open-folder.ts";
import { type FoundDestination, queueEntries, readDestinations, streamPages } from "./read-destinations.ts";

interface DestinationSummary {
  /** Qualified if the stream or queue belongs to a tenant, like {@link filter}. */
  readonly name: string;
  readonly filter: string;
  readonly source: DestinationSource;
  readonly messages: number;
  /** Size of those messages, as the limits count it. */
  readonly bytes: number;
  readonly nextOffset: number;
  /** Messages that are missing or corrupt; null if the messages were not verified. */
  readonly corruptMessages: number | null;
}

interface StreamSummary extends DestinationSummary {
  readonly firstOffset: number;
  /** Stored positions of persistent sessions. */
  readonly cursors: number;
}

interface QueueSummary extends DestinationSummary {
  readonly deadLetters: number;
  readonly deadLetterBytes: number;
}

/** The streams and queues of a data directory, oldest first. */
export interface DestinationSummaries {
  readonly streams: readonly StreamSummary[];
  readonly queues: readonly QueueSummary[];
}

/** Summarizes all streams and queues. Reads their messages only if `verifies` is true. */
export async function summarizeDestinations(
  { readStreamsOnce: read }: LocalJournal,
  view: StoreView,
  { verifies = false, onProgress = () => {} }: { readonly verifies?: boolean; readonly onProgress?: OnProgress },
): Promise<DestinationSummaries> {
  const streams: StreamSummary[] = [];
  const queues: QueueSummary[] = [];
  for (const found of await readDestinations(read)) {
    const { id, definition, source, next: nextOffset, queue } = found;
    const corruptMessages = verifies ? await countCorrupt(read, view, found, onProgress) : null;
    const common = { name: definition.name, filter: definition.filter, source, nextOffset, corruptMessages };
    if (queue === null) {
      const { first = nextOffset, bytes = 0, erased = 0 } = (await read({ kind: "extent", id })) ?? {};
      const { count } = await read({ kind: "cursorsOfStream", id, limit: 0 });
      streams.push({ ...common, messages: nextOffset - first - erased, bytes, firstOffset: first, cursors: count });
    } else {
      const { messages, bytes, deadLetters, deadLetterBytes } = queue;
      queues.push({ ...common, messages, bytes, deadLetters, deadLetterBytes });
    }
  }
  return { streams, queues };
}

async function countCorrupt(
  read: ReadStreams,
  view: StoreView,
  found: FoundDestination,
  onProgress: OnProgress,
): Promise<number> {
  if (found.queue === null) {
    let lost = 0;
    for await (const page of streamPages(read, found)) {
      lost += page.lost;
      onProgress(page.timestamps.length);
    }
    return lost;
  }
  let intact = 0;
  for await (const { message } of queueEntries(read, found.id)) {
    if (message !== null) intact++;
    onProgress(1);
  }
  return Math.max(
    0,
    found.queue.messages +
      found.queue.deadLetters -
      intact +
      (view.lacksJobsOf(found.id) ? (found.queue.lost ?? 0) : 0),
  );
}
