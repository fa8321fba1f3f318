import { TransformStream } from "node:stream/web";
import { AkasaError } from "../base/mod.ts";
import {
  isFlowSession,
  type Publication,
  type QueuedMessage,
  recordOfFilter,
  type StateRecord,
  type StoredDelayed,
  type StoredMessage,
  type StoreView,
} from "../store/mod.ts";
import { type ArchiveLine, archiveVersion, type QueueEntryLine, type SessionLine } from "./archive-line.ts";
import { destinationLines } from "./export-destinations.ts";
import { messageToLine } from "./message-line.ts";
import type { MissingMessages } from "./missing-messages.ts";
import { type FolderReports, type FolderVisitor, journalOf, viewFolder } from "./open-folder.ts";

/** Callbacks of an export. */
export interface ExportReports extends FolderReports {
  /** Called with the number of messages that are missing or corrupt and therefore not exported. */
  readonly onLost?: (messages: number, missing: MissingMessages) => void;
}

/** The first line of every export. */
export const headLine: string = textOf({ kind: "akasa-export", version: archiveVersion });

/** Lines per chunk. */
const linesPerChunk = 1000;

/**
 * Streams the data directory of a stopped broker as JSON lines, without line endings. Memory grows with the
 * number of sessions, but not with their queues.
 * @throws AkasaError `file_missing`, `store_locked`, `store_damaged`, `store_too_new`; `usage` if a multi-shard broker
 * was killed with messages in flight between shards
 */
export async function* exportLines(source: string | StoreView, reports: ExportReports = {}): AsyncGenerator<string> {
  const { onProgress = () => {}, onLost = () => {} } = reports;
  const found = new LineCollector();
  await using opened = typeof source === "string" ? await viewFolder(source, reports) : null;
  const view = opened ?? (source as StoreView);
  const journal = journalOf(view.borrow(), found);
  try {
    if (await journal.hasForwarded()) {
      throw new AkasaError(
        "usage",
        `${view.path}: messages are in flight between shards; start and stop the broker once`,
      );
    }
    yield headLine;
    const restored = streamOf<readonly ArchiveLine[]>(async (give) => {
      const giveFound = async (): Promise<void> => {
        for (let lines = found.take(); lines.length > 0; lines = found.take()) await give(lines);
      };
      await journal.restore(found, giveFound);
      found.endSessions();
      await giveFound();
    });
    for await (const lines of restored) {
      for (const line of lines) yield textOf(line);
      onProgress(lines.length);
    }
    let lost = 0;
    const countLost = (messages: number): void => void (lost += messages);
    for await (const page of journal.queuedMessages({ isWanted: (session) => found.has(session), onLost: countLost })) {
      for (const message of page) yield textOf(queuedLine(message, found));
      onProgress(page.length);
    }
    const missing: MissingMessages[] = lost === 0 ? [] : [{ from: "sessions", messages: lost }];
    const unknown = view.omittedMessages + (view.lostBytes > 0 ? 1 : 0);
    if (unknown > 0) missing.push({ from: "unknown", messages: unknown });
    const clientIdOf = (session: number): string | null => (found.has(session) ? found.clientId(session) : null);
    for await (const lines of destinationLines(journal, {
      clientIdOf,
      lacksJobsOf: (queue) => view.lacksJobsOf(queue),
      onMissing: (entry) => missing.push(entry),
    })) {
      for (const line of lines) yield textOf(line);
      onProgress(lines.length);
    }
    for (const entry of missing) onLost(entry.messages, entry);
    yield textOf(missing.length === 0 ? { kind: "end" } : { kind: "end", missing });
  } finally {
    await journal.close();
  }
}

/** Turns a callback-based producer into an async generator, with backpressure. */
async function* streamOf<Piece>(work: (give: (piece: Piece) => Promise<void>) => Promise<void>): AsyncGenerator<Piece> {
  const { readable, writable } = new TransformStream<Piece, Piece>();
  const writer = writable.getWriter();
  const done = work((piece) => writer.write(piece)).then(
    () => writer.close(),
    (error: unknown) => writer.abort(error),
  );
  try {
    yield* readable;
  } finally {
    // If the consumer stopped early, `work` fails. Wait for it, so that its resources are released.
    await done.catch(() => {});
  }
}

function textOf(value: ArchiveLine): string {
  return JSON.stringify(value);
}

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

/** Converts store entries, except queues, to export lines. */
class LineCollector implements FolderVisitor {
  wallTimeOf = (stored: number): number => stored;
  /** Client identifiers, by the numbers of their sessions. */
  readonly #clients = new Map<number, string>();
  /** Session lines that still lack their presence data, which is stored after all sessions. */
  readonly #begun = new Map<number, Mutable<SessionLine>>();
  readonly #lines: ArchiveLine[] = [];

  has(session: number): boolean {
    return this.#clients.has(session);
  }

  clientId(session: number): string {
    return this.#clients.get(session) ?? "";
  }

  /** Returns the next lines, or none if more must be read first. */
  take(): readonly ArchiveLine[] {
    return this.#lines.splice(0, linesPerChunk);
  }

  /** Emits the remaining session lines, once all presence data has been read. */
  endSessions(): void {
    if (this.#begun.size === 0) return;
    for (const line of this.#begun.values()) this.#lines.push(line);
    this.#begun.clear();
  }

  #add(session: number, lineOf: (clientId: string) => ArchiveLine): void {
    this.endSessions();
    const clientId = this.#clients.get(session);
    if (clientId !== undefined) this.#lines.push(lineOf(clientId));
  }

  session(session: number, clientId: string, expirySeconds: number): void {
    // The session ended with its connection or was about to be deleted, and its client may have a newer session.
    if (expirySeconds === 0) return;
    this.#clients.set(session, clientId);
    this.#begun.set(session, {
      kind: "session",
      clientId,
      expirySeconds,
      offlineSince: 0,
      sentTo: 0,
      receiveMaximum: 0,
    });
  }

  lastConnection(session: number, encoded: string): void {
    const line = this.#begun.get(session);
    if (line !== undefined) line.lastConnection = encoded;
  }

  presence(session: number, offlineSince: number, sentTo: number, quota: number): void {
    const line = this.#begun.get(session);
    if (line === undefined) return;
    const since = offlineSince > 0 ? this.wallTimeOf(offlineSince) : 0;
    this.#lines.push(Object.assign(line, { offlineSince: since, sentTo, receiveMaximum: quota }));
    this.#begun.delete(session);
  }

  subscription(session: number, filter: string, options: number, identifier: number): void {
    if (!isFlowSession(this.clientId(session))) {
      return this.#add(session, (clientId) => ({ kind: "subscription", clientId, filter, options, identifier }));
    }
    const record = recordOfFilter(filter);
    if (record !== null) return this.record(session, record);
    return this.#add(session, (clientId) => ({ kind: "flow-filter", clientId, filter }));
  }

  record(session: number, { kind, value }: StateRecord): void {
    this.#add(session, (clientId) => ({ kind: "record", clientId, of: kind, value: JSON.parse(value) as object }));
  }

  will(session: number, publication: Publication, delaySeconds: number): void {
    const message = messageToLine(publication);
    this.#add(session, (clientId) => ({ kind: "will", clientId, delaySeconds, message }));
  }

  received(session: number, packetId: number): void {
    this.#add(session, (clientId) => ({ kind: "received", clientId, packetId }));
  }

  /** Queues are read in a separate pass. */
  queue(): void {}

  delayed({ due, publication }: StoredDelayed): void {
    this.#lines.push({ kind: "delayed", due: this.wallTimeOf(due), message: messageToLine(publication) });
  }

  retained(publication: Publication): void {
    this.#lines.push({ kind: "retained", message: messageToLine(publication) });
  }
}

/** A message in several queues is one line, so that an import also stores it only once. */
function queuedLine({ publication, places }: QueuedMessage, found: LineCollector): ArchiveLine {
  const message = publication === null ? null : messageToLine(publication);
  return {
    kind: "queued",
    message,
    places: places.map(([session, place]) => queueEntryOf(found.clientId(session), place)),
  };
}

function queueEntryOf(clientId: string, message: StoredMessage): QueueEntryLine {
  const { sequence, qos, retain, identifiers, shared } = message;
  return { clientId, sequence, qos, retain, identifiers: identifiers ?? [], shared };
}
