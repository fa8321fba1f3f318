import { LastTopic, type LocalJournal, type ReadStreams, readMessage, timestampAt } from "../store/mod.ts";
import type { ClockStepLine, DestinationLine, ErasedLine } from "./archive-line.ts";
import { type MessageLine, messageToLine } from "./message-line.ts";
import type { MissingMessages } from "./missing-messages.ts";
import { type FoundDestination, queueEntries, readDestinations, readGroups, streamPages } from "./read-destinations.ts";

/** What the export of streams and queues needs from the rest of the export. */
export interface DestinationExport {
  /** Returns null for a session that is not exported. */
  readonly clientIdsOf: (sessions: readonly number[]) => Promise<(string | null)[]>;
  /** See `StoreView.lacksJobsOf`. */
  readonly lacksJobsOf: (queue: number) => boolean;
  /** Called once for each stream or queue with missing or corrupt messages. */
  readonly onMissing: (missing: MissingMessages) => void;
}

interface Source extends DestinationExport {
  readonly read: ReadStreams;
  /** Converts store time to the timestamp that readers see, and to its `clockShift`. */
  readonly timeOf: (stored: number, stream?: number) => { readonly timestamp: number; readonly shift: number };
  /** The result's `arrived` is store time. */
  readonly messageOf: (bytes: Uint8Array) => MessageLine;
}

/** Yields the lines of all streams and queues, at most one page of messages at a time. */
export async function* destinationLines(
  journal: LocalJournal,
  options: DestinationExport,
): AsyncGenerator<readonly DestinationLine[]> {
  const { steps, shift: today } = journal.log.time;
  const timeOf: Source["timeOf"] = (stored, stream) => {
    const timestamp = timestampAt(steps, stored, stream);
    return { timestamp, shift: Math.max(0, journal.log.time.corrected(stored) - today) - timestamp };
  };
  const reading = { monotonicOf: (stored: number) => stored, topics: new LastTopic() };
  const messageOf = ({ buffer, byteOffset, length }: Uint8Array): MessageLine =>
    messageToLine(readMessage(Buffer.from(buffer, byteOffset, length), 0, length, reading));
  const source = { ...options, read: journal.readStreamsOnce, timeOf, messageOf };
  const all = await readDestinations(source.read);
  for (const found of all) {
    const { definition, next: nextOffset, queue } = found;
    if (definition.kind === "stream") {
      const { wantedLimits: _, ...settings } = definition;
      const extent = await source.read({ kind: "extent", id: found.id });
      const wasCompacted = extent?.isCompacted === true && settings.messagesPerTopicMax === undefined;
      yield [{ ...settings, source: found.source, nextOffset, ...(wasCompacted && { wasCompacted }) }];
      yield* streamLines(found, source);
    } else {
      const { acknowledged = 0, redelivered = 0, expired = 0 } = queue ?? {};
      yield [{ ...definition, source: found.source, nextOffset, totals: { acknowledged, redelivered, expired } }];
      yield* queueLines(found, source);
    }
  }
  yield* groupLines(all, source);
  if (all.length === 0 || steps.every(({ shift }) => shift === today)) return;
  yield steps.map(({ from, shift, floors = {} }): ClockStepLine => ({
    kind: "clock-step",
    from: Math.max(0, from - today),
    shift: shift - today,
    floors: all.flatMap(({ id, definition }) => (floors[id] === undefined ? [] : [[definition.name, floors[id]]])),
  }));
}

async function* streamLines(found: FoundDestination, source: Source): AsyncGenerator<readonly DestinationLine[]> {
  const stream = found.definition.name;
  const gaps = { messages: 0, firstOffset: 0, lastOffset: 0 };
  for await (const { start, lost, bytes, bounds, timestamps, sparse } of streamPages(source.read, found)) {
    if (lost > 0) {
      if (gaps.messages === 0) gaps.firstOffset = start - lost;
      gaps.lastOffset = start - 1;
      gaps.messages += lost;
    }
    let next = start;
    const erasedBefore = (end: number): ErasedLine[] =>
      end > next ? [{ kind: "erased", stream, offset: next, count: end - next }] : [];
    const lines: DestinationLine[] = [];
    for (const [index, stored] of timestamps.entries()) {
      const offset = sparse?.offsets[index] ?? next;
      const { timestamp, shift } = source.timeOf(stored, found.id);
      const message = source.messageOf(bytes.subarray(bounds[index * 2], bounds[index * 2 + 1]));
      lines.push(...erasedBefore(offset), {
        kind: "stream-message",
        stream,
        offset,
        timestamp,
        ...(shift === 0 ? {} : { clockShift: shift }),
        message: { ...message, arrived: Math.max(0, timestamp - (stored - message.arrived)) },
      });
      next = offset + 1;
    }
    yield [...lines, ...erasedBefore(sparse?.end ?? next)];
  }
  if (gaps.messages > 0) source.onMissing({ from: "stream", name: stream, ...gaps });
  const { cursors } = await source.read({ kind: "cursorsOfStream", id: found.id, limit: Infinity });
  const clientIds = await source.clientIdsOf(cursors.map(({ session }) => session));
  yield cursors.flatMap(({ filter, offset, latestBefore }, index) => {
    const clientId = clientIds[index] ?? null;
    return clientId === null
      ? []
      : [{ kind: "cursor", stream, clientId, filter, offset, ...(latestBefore !== undefined && { latestBefore }) }];
  });
}

async function* groupLines(
  all: readonly FoundDestination[],
  source: Source,
): AsyncGenerator<readonly DestinationLine[]> {
  for (const { id, group, next: nextOffset, queue } of await readGroups(source.read)) {
    const stream = all.find((found) => found.id === group.stream)?.definition.name;
    if (stream === undefined || queue === null) continue;
    const pending: [number, string][] = [];
    for await (const { offset, message } of queueEntries(source.read, id)) {
      if (message !== null) pending.push([offset, source.messageOf(message).topic]);
    }
    const { acknowledged, redelivered, expired } = queue;
    yield [
      { kind: "consumer-group", ...group, stream, nextOffset, pending, totals: { acknowledged, redelivered, expired } },
    ];
  }
}

async function* queueLines(found: FoundDestination, source: Source): AsyncGenerator<readonly DestinationLine[]> {
  const queue = found.definition.name;
  let left = (found.queue?.messages ?? 0) + (found.queue?.deadLetters ?? 0);
  for await (const entry of queueEntries(source.read, found.id)) {
    if (entry.message === null) continue;
    left--;
    const { offset } = entry;
    const stored = source.messageOf(entry.message);
    const { timestamp: arrived, shift } = source.timeOf(stored.arrived);
    const content = { ...(shift === 0 ? {} : { clockShift: shift }), message: { ...stored, arrived } };
    if ("failure" in entry) {
      const { attempts, failure } = entry;
      const failed = source.timeOf(entry.failedAt);
      const times = { failedAt: failed.timestamp, ...(failed.shift === 0 ? {} : { failureClockShift: failed.shift }) };
      yield [{ kind: "dead-letter", queue, offset, attempts, failure, ...times, ...content }];
    } else {
      yield [{ kind: "queue-message", queue, offset, attempts: entry.failedAttempts, ...content }];
    }
  }
  // A broker that has met the damage has already taken the lost jobs out of the counters.
  if (source.lacksJobsOf(found.id)) left += found.queue?.lost ?? 0;
  if (left > 0) source.onMissing({ from: "queue", name: queue, messages: left });
}
