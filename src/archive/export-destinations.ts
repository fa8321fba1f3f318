import { LastTopic, type LocalJournal, type ReadStreams, readMessage } from "../store/mod.ts";
import type { DestinationLine } from "./archive-line.ts";
import { type MessageLine, messageToLine } from "./message-line.ts";
import type { MissingMessages } from "./missing-messages.ts";
import { type FoundDestination, queueEntries, readDestinations, streamPages } from "./read-destinations.ts";

/** What the export of streams and queues needs from the rest of the export. */
export interface DestinationExport {
  /** Returns null for a session that is not exported. */
  readonly clientIdOf: (session: number) => string | null;
  /** Called once for each stream or queue with missing or corrupt messages. */
  readonly onMissing: (missing: MissingMessages) => void;
}

interface Source extends DestinationExport {
  readonly read: ReadStreams;
  /** Converts store time to wall clock milliseconds. */
  readonly wallOf: (stored: number) => number;
  readonly messageOf: (bytes: Uint8Array) => MessageLine;
}

/** Yields the lines of all streams and queues, at most one page of messages at a time. */
export async function* destinationLines(
  journal: LocalJournal,
  options: DestinationExport,
): AsyncGenerator<readonly DestinationLine[]> {
  const { time } = journal.log;
  // A broker converts timestamps in the same way, so readers see the same timestamps after an import.
  const wallOf = (stored: number): number => Math.max(0, Math.round(time.wallOf(time.monotonicOf(stored))));
  const reading = { monotonicOf: wallOf, topics: new LastTopic() };
  const messageOf = ({ buffer, byteOffset, length }: Uint8Array): MessageLine =>
    messageToLine(readMessage(Buffer.from(buffer, byteOffset, length), 0, length, reading));
  const source = { ...options, read: journal.readStreamsOnce, wallOf, messageOf };
  for (const found of await readDestinations(source.read)) {
    const { definition, next: nextOffset, queue } = found;
    if (definition.kind === "stream") {
      yield [{ ...definition, source: found.source, nextOffset }];
      yield* streamLines(found, source);
    } else {
      const { acknowledged = 0, redelivered = 0, expired = 0 } = queue ?? {};
      yield [{ ...definition, source: found.source, nextOffset, totals: { acknowledged, redelivered, expired } }];
      yield* queueLines(found, source);
    }
  }
}

async function* streamLines(found: FoundDestination, source: Source): AsyncGenerator<readonly DestinationLine[]> {
  const stream = found.definition.name;
  const gaps = { messages: 0, firstOffset: 0, lastOffset: 0 };
  for await (const { start, lost, bytes, bounds, timestamps } of streamPages(source.read, found)) {
    if (lost > 0) {
      if (gaps.messages === 0) gaps.firstOffset = start - lost;
      gaps.lastOffset = start - 1;
      gaps.messages += lost;
    }
    yield Array.from(timestamps, (timestamp, index) => ({
      kind: "stream-message",
      stream,
      offset: start + index,
      timestamp: source.wallOf(timestamp),
      message: source.messageOf(bytes.subarray(bounds[index * 2], bounds[index * 2 + 1])),
    }));
  }
  if (gaps.messages > 0) source.onMissing({ from: "stream", name: stream, ...gaps });
  const { cursors } = await source.read({ kind: "cursorsOfStream", id: found.id, limit: Infinity });
  yield cursors.flatMap(({ session, filter, offset }) => {
    const clientId = source.clientIdOf(session);
    return clientId === null ? [] : [{ kind: "cursor", stream, clientId, filter, offset }];
  });
}

async function* queueLines(found: FoundDestination, source: Source): AsyncGenerator<readonly DestinationLine[]> {
  const queue = found.definition.name;
  let left = (found.queue?.messages ?? 0) + (found.queue?.deadLetters ?? 0);
  for await (const entry of queueEntries(source.read, found.id)) {
    if (entry.message === null) continue;
    left--;
    const { offset } = entry;
    const message = source.messageOf(entry.message);
    if ("failure" in entry) {
      const { attempts, failure, failedAt } = entry;
      yield [{ kind: "dead-letter", queue, offset, attempts, failure, failedAt: source.wallOf(failedAt), message }];
    } else {
      yield [{ kind: "queue-message", queue, offset, attempts: entry.failedAttempts, message }];
    }
  }
  if (left > 0) source.onMissing({ from: "queue", name: queue, messages: left });
}
