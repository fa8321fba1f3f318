import { existsSync } from "node:fs";
import { AkasaError, rm } from "../../foundation/base/mod.ts";
import { ReasonCode, recordNameOf } from "../../foundation/protocol/mod.ts";
import {
  type EventLog,
  isFlowSession,
  type LocalJournal,
  localSubscriptionOptions,
  recordBytesMax,
  recordOfFilter,
  assignedBit,
  replayRecordPrefix,
  withReplayMark,
  type StateRecord,
  withSkippedNumbers,
} from "../store/mod.ts";
import {
  type ArchiveLine,
  archiveVersion,
  badLine,
  LineParser,
  type QueuedLine,
  type SubscriptionLine,
} from "./archive-line.ts";
import { type DestinationCounts, DestinationImporter } from "./import-destinations.ts";
import { messageFromLine } from "./message-line.ts";
import type { MissingMessages } from "./missing-messages.ts";
import { emptyFolder, makeFolder, type OnProgress } from "./open-folder.ts";
import { SessionNumbers } from "./session-numbers.ts";

/** Totals of an import. */
export interface ImportedCounts extends DestinationCounts {
  sessions: number;
  subscriptions: number;
  /** Queue entries: a message counts once per session. */
  queuedMessages: number;
  retainedMessages: number;
  delayedMessages: number;
  /** Present only if the export is incomplete. */
  missing?: readonly MissingMessages[];
}

/** Settings of {@link importLines}. */
export interface ImportSettings {
  /** The shard that owns all sessions. A cluster needs one; a standalone broker chooses at startup. */
  readonly shardIndex?: number | null;
  /** Called after the last line. A rejection deletes the result. */
  readonly approve?: (counts: ImportedCounts) => Promise<void>;
}

/** Bytes of events per commit. */
const commitBytes = 2 * 1024 * 1024;

/**
 * Creates a data directory from the lines of an export. An invalid line or a truncated export aborts the import and
 * deletes the result, so that a broker cannot start with partial data.
 * @throws AkasaError `usage` if the directory is not empty; `file_malformed` with the number of the invalid line;
 * `file_unwritable`, including for a full disk
 */
export async function importLines(
  path: string,
  lines: AsyncIterable<string>,
  onProgress: OnProgress = () => {},
  { shardIndex = null, approve }: ImportSettings = {},
): Promise<ImportedCounts> {
  const existed = existsSync(path);
  const journal = await makeFolder(path);
  journal.log.shardIndex = shardIndex;
  let counts: ImportedCounts | null = null;
  try {
    const imported = await importInto(journal, lines, { path, onProgress });
    await approve?.(imported);
    counts = imported;
    return counts;
  } finally {
    await journal.close();
    if (counts === null) await (existed ? emptyFolder(path) : rm(path, { recursive: true, force: true }));
  }
}

interface ImportOptions {
  readonly path: string;
  readonly onProgress: OnProgress;
}

async function importInto(
  journal: LocalJournal,
  lines: AsyncIterable<string>,
  { path, onProgress }: ImportOptions,
): Promise<ImportedCounts> {
  using sessions = new SessionNumbers(path);
  const importer = new LineImporter(journal.log, sessions);
  const parser = new LineParser();
  let number = 0;
  let reported = 0;
  let ended = false;
  for await (const text of lines) {
    number++;
    if (number > 1 && text.trim() === "") continue;
    const line = parser.parse(text, number);
    if (ended) throw badLine(number, "unexpected line after the end of the export");
    ended = line.kind === "end";
    if ((line.kind === "akasa-export") !== (number === 1))
      throw badLine(number, "an export must start with exactly one header line");
    try {
      importer.line(line);
    } catch (error) {
      throw error instanceof AkasaError && error.code === "file_unwritable" ? error : badLine(number, error);
    }
    if (journal.log.bytes < commitBytes) continue;
    await commit(journal, path);
    onProgress(number - reported);
    reported = number;
  }
  if (number === 0) throw badLine(1, "an export must start with exactly one header line");
  if (!ended) throw badLine(number + 1, 'the export is truncated: its last line must be {"kind":"end"}');
  await commit(journal, path);
  return importer.counts;
}

/** Commits. Unlike a broker, a command fails on a disk error instead of waiting. */
async function commit(journal: LocalJournal, path: string): Promise<void> {
  if (await journal.attempted()) return;
  const reason = journal.refusal === ReasonCode.quotaExceeded ? "the disk is full" : "disk error";
  throw new AkasaError("file_unwritable", `${path}: cannot be written (${reason})`);
}

class LineImporter {
  readonly counts: ImportedCounts = {
    sessions: 0,
    subscriptions: 0,
    queuedMessages: 0,
    retainedMessages: 0,
    delayedMessages: 0,
    streams: 0,
    streamMessages: 0,
    queues: 0,
    queueMessages: 0,
    deadLetters: 0,
  };
  readonly #log: EventLog;
  readonly #sessions: SessionNumbers;
  readonly #destinations: DestinationImporter;

  constructor(log: EventLog, sessions: SessionNumbers) {
    this.#sessions = sessions;
    this.#log = log;
    this.#destinations = new DestinationImporter(log, this.counts, (clientId) => this.#of(clientId));
  }

  line(line: ArchiveLine): void {
    const log = this.#log;
    switch (line.kind) {
      case "end":
        this.#destinations.finish();
        if (line.missing !== undefined) this.counts.missing = line.missing;
        return;
      case "akasa-export":
        if (line.version < 1 || line.version > archiveVersion) {
          throw new Error(
            `unsupported export version ${line.version}; this Akasa reads versions 1 to ${archiveVersion}`,
          );
        }
        return;
      case "session": {
        const session = ++log.lastSession;
        if (!this.#sessions.add(line.clientId, session)) throw new Error(`duplicate session "${line.clientId}"`);
        log.session(session, line.clientId, line.expirySeconds);
        log.presenceOf(session, {
          ...line,
          sentTo: isFlowSession(line.clientId) ? withSkippedNumbers(line.sentTo, line.offlineSince) : line.sentTo,
          quota: line.receiveMaximum,
        });
        this.counts.sessions++;
        return;
      }
      case "subscription":
        this.#subscription(line);
        return;
      case "replay":
        log.subscribed(this.#of(line.clientId), replayRecordPrefix + line.position, 0, 0);
        return;
      case "flow-filter":
        log.subscribed(this.#ofFlow(line.clientId), line.filter, localSubscriptionOptions, 0);
        return;
      case "record":
        this.#record(line.clientId, { kind: line.of, value: JSON.stringify(line.value) });
        return;
      case "will":
        log.will(this.#of(line.clientId), messageFromLine(line.message), line.delaySeconds);
        return;
      case "received":
        log.taken(this.#of(line.clientId), line.packetId);
        return;
      case "queued":
        this.#queued(line);
        return;
      case "retained": {
        const message = messageFromLine(line.message);
        log.retained(message);
        if (recordNameOf(message.topic.name) === null) this.counts.retainedMessages++;
        return;
      }
      case "delayed": {
        const key = { shardIndex: 0, number: ++this.counts.delayedMessages };
        log.delayed(key, line.due, messageFromLine(line.message));
        return;
      }
      default:
        this.#destinations.line(line);
    }
  }

  /** Older exports have the filters and records of flows as subscriptions. */
  #subscription({ clientId, filter, options, identifier, isAssigned, isReplaying }: SubscriptionLine): void {
    const record = isFlowSession(clientId) ? recordOfFilter(filter) : null;
    if (record !== null) return this.#record(clientId, record);
    const marked = withReplayMark(
      isAssigned ? options | assignedBit : options,
      isReplaying ? "unfinished" : "finished",
    );
    this.#log.subscribed(this.#of(clientId), filter, marked, identifier);
    if (!isFlowSession(clientId)) this.counts.subscriptions++;
  }

  #record(clientId: string, record: StateRecord): void {
    const value: unknown = JSON.parse(record.value);
    if (typeof value !== "object" || value === null || Buffer.byteLength(record.value) > recordBytesMax) {
      throw new Error(`expected a record whose value is an object of at most ${recordBytesMax} bytes`);
    }
    this.#log.stateRecord(this.#ofFlow(clientId), record, "recorded");
  }

  #ofFlow(clientId: string): number {
    if (!isFlowSession(clientId)) throw new Error(`"${clientId}" is not the session of a flow or bridge`);
    return this.#of(clientId);
  }

  #queued({ message, places }: QueuedLine): void {
    const log = this.#log;
    const publication = message === null ? null : messageFromLine(message);
    for (const { clientId, sequence, qos, retain, identifiers, shared } of places) {
      const session = this.#of(clientId);
      this.counts.queuedMessages++;
      if (publication === null) {
        log.acknowledged(session, sequence, 0);
        continue;
      }
      const storedBytes = publication.queuedBytes(identifiers);
      const place = { session, sequence, qos, retain, shared, storedBytes, awaited: true, live: false };
      Object.assign(log.entry, place, { identifiers: identifiers.length === 0 ? null : identifiers });
      log.queued(publication);
    }
  }

  #of(clientId: string): number {
    const session = this.#sessions.get(clientId);
    if (session === undefined) throw new Error(`no preceding session line for "${clientId}"`);
    return session;
  }
}
