import { asciiJson, AkasaError } from "../../foundation/base/mod.ts";
import { stateTopicOf, type TopicName } from "../../foundation/protocol/mod.ts";
import {
  isFlowSession,
  lostConnection,
  Publication,
  assignedBit,
  replayMarkOf,
  replayRecordPrefix,
  withoutMarks,
  type QueuedMessage,
  recordOfFilter,
  type StateRecord,
  type StoredDelayed,
  type StoredMessage,
  type StoreView,
  type ViewReader,
  type ViewVisitor,
} from "../store/mod.ts";
import { type ArchiveLine, archiveVersion, type QueueEntryLine, type SessionLine } from "./archive-line.ts";
import { destinationLines } from "./export-destinations.ts";
import { messageToLine } from "./message-line.ts";
import type { MissingMessages } from "./missing-messages.ts";
import { type FolderReports, readView, viewFolder } from "./open-folder.ts";

/** Callbacks of an export. */
export interface ExportReports extends FolderReports {
  /** Called with the number of messages that are missing or corrupt and therefore not exported. */
  readonly onLost?: (messages: number, missing: MissingMessages) => void;
  /** Returns the suspensions that are recorded outside the store, which may have lost its copies. */
  readonly suspendedTenants?: () => Iterable<string>;
}

/** The first line of every export. */
export const headLine: string = textOf({ kind: "akasa-export", version: archiveVersion });

/**
 * Streams the data directory of a stopped broker as JSON lines, without line endings. Memory grows neither
 * with the number of sessions nor with their queues.
 * @throws AkasaError `file_missing`, `store_locked`, `store_damaged`, `store_too_new`; `usage` if a multi-shard broker
 * was killed with messages in flight between shards
 */
export async function* exportLines(source: string | StoreView, reports: ExportReports = {}): AsyncGenerator<string> {
  const { onProgress = () => {}, onLost = () => {} } = reports;
  await using opened = typeof source === "string" ? await viewFolder(source, reports) : null;
  const view = opened ?? (source as StoreView);
  await using readers = await readView(view);
  const { journal, reader, wallTimeOf } = readers;
  if (await journal.hasForwarded()) {
    throw new AkasaError(
      "usage",
      `${view.path}: messages are in flight between shards; start and stop the broker once`,
    );
  }
  yield headLine;
  const found = new LineCollector(wallTimeOf, view);
  const lostStates = new Set(Array.from(reports.suspendedTenants?.() ?? [], stateTopicOf));
  for await (const _ of reader.contents(found)) {
    const lines = found.take();
    for (const line of lines) {
      if (line.kind === "retained") lostStates.delete(line.message.topic);
      yield textOf(line);
    }
    onProgress(lines.length);
  }
  for (const topic of lostStates) yield textOf(suspensionLine(topic as TopicName));
  let lost = 0;
  const countLost = (messages: number): void => void (lost += messages);
  for await (const page of reader.queuedMessages({ onLost: countLost })) {
    for (const line of await queuedLines(page, reader)) yield textOf(line);
    onProgress(page.length);
  }
  const missing: MissingMessages[] = lost === 0 ? [] : [{ from: "sessions", messages: lost }];
  for await (const lines of destinationLines(journal, {
    clientIdsOf: (sessions) => reader.clientIds(sessions),
    lacksJobsOf: (queue) => view.lacksJobsOf(queue),
    onMissing: (entry) => missing.push(entry),
  })) {
    for (const line of lines) yield textOf(line);
    onProgress(lines.length);
  }
  const unknown = view.omittedMessages + (view.lostBytes > 0 ? 1 : 0);
  if (unknown > 0) missing.push({ from: "unknown", messages: unknown });
  for (const entry of missing) onLost(entry.messages, entry);
  yield textOf(missing.length === 0 ? { kind: "end" } : { kind: "end", missing });
}

function suspensionLine(name: TopicName): ArchiveLine {
  const content = { topic: { name, bytes: Buffer.from(name) }, payload: Buffer.from("suspended") };
  const head = { qos: 1, retain: true, messageExpiryInterval: -1, receivedAt: 0, publisherId: "" } as const;
  const message = new Publication({ ...content, ...head, properties: Buffer.alloc(0) });
  return { kind: "retained", message: messageToLine(message) };
}

function textOf(value: ArchiveLine): string {
  return asciiJson(value);
}

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

/** Converts store entries, except queues, to export lines. */
class LineCollector implements ViewVisitor {
  readonly #wallTimeOf: (stored: number) => number;
  /** The client identifiers of the current page of sessions, by number. */
  readonly #clients = new Map<number, string>();
  /** Session lines that still lack their presence data, which follows the page of sessions. */
  readonly #begun = new Map<number, Mutable<SessionLine>>();
  readonly #view: StoreView;
  readonly #lines: ArchiveLine[] = [];

  constructor(wallTimeOf: (stored: number) => number, view: StoreView) {
    this.#view = view;
    this.#wallTimeOf = wallTimeOf;
  }

  /** Returns the lines that are complete. */
  take(): readonly ArchiveLine[] {
    return this.#lines.splice(0);
  }

  endSessions(): void {
    this.#endPresences();
    this.#clients.clear();
  }

  /** Emits the remaining session lines, once all presence data has been read. */
  #endPresences(): void {
    if (this.#begun.size === 0) return;
    // After an import, any user could take a session whose owner is lost.
    const owner = this.#view.incompleteRuns.length > 0 && { lastConnection: lostConnection };
    for (const line of this.#begun.values()) this.#lines.push({ ...line, ...owner });
    this.#begun.clear();
  }

  #add(session: number, lineOf: (clientId: string) => ArchiveLine): void {
    this.#endPresences();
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
    const since = offlineSince > 0 ? this.#wallTimeOf(offlineSince) : 0;
    this.#lines.push(Object.assign(line, { offlineSince: since, sentTo, receiveMaximum: quota }));
    this.#begun.delete(session);
  }

  subscription(session: number, filter: string, storedOptions: number, identifier: number): void {
    if (filter.startsWith(replayRecordPrefix)) {
      const position = filter.slice(replayRecordPrefix.length);
      return this.#add(session, (clientId) => ({ kind: "replay", clientId, position }));
    }
    if (!isFlowSession(this.#clients.get(session) ?? "")) {
      const fields = {
        filter,
        options: withoutMarks(storedOptions),
        identifier,
        ...((storedOptions & assignedBit) !== 0 && { isAssigned: true as const }),
        ...(replayMarkOf(storedOptions) === "unfinished" && { isReplaying: true as const }),
      };
      return this.#add(session, (clientId) => ({ kind: "subscription", clientId, ...fields }));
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

  delayed({ due, publication }: StoredDelayed): void {
    this.#lines.push({ kind: "delayed", due: this.#wallTimeOf(due), message: messageToLine(publication) });
  }

  retained(publication: Publication): void {
    this.#lines.push({ kind: "retained", message: messageToLine(publication) });
  }
}

/** A message in several queues is one line, so that an import also stores it only once. */
async function queuedLines(page: readonly QueuedMessage[], reader: ViewReader): Promise<ArchiveLine[]> {
  const clientIds = await reader.clientIds(page.flatMap(({ places }) => places.map(([session]) => session)));
  let next = 0;
  return page.map(({ publication, places }) => ({
    kind: "queued",
    message: publication === null ? null : messageToLine(publication),
    places: places.map(([, place]) => queueEntryOf(clientIds[next++] as string, place)),
  }));
}

function queueEntryOf(clientId: string, message: StoredMessage): QueueEntryLine {
  const { sequence, qos, retain, identifiers, shared } = message;
  return { clientId, sequence, qos, retain, identifiers: identifiers ?? [], shared };
}
