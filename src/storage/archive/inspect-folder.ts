import { recordNameOf } from "../../foundation/protocol/mod.ts";
import {
  isFlowSession,
  type Publication,
  replayRecordPrefix,
  type StoredDelayed,
  type ViewVisitor,
} from "../store/mod.ts";
import { type DestinationSummaries, summarizeDestinations } from "./inspect-destinations.ts";
import { type FolderReports, readView, viewFolder } from "./open-folder.ts";

/** One session of a data folder. */
export interface SessionSummary {
  readonly clientId: string;
  /** Session Expiry Interval in seconds; 4,294,967,295: never. */
  readonly expirySeconds: number;
  /** Disconnect time in milliseconds since 1970; null if the client was connected when the broker exited. */
  readonly offlineSince: number | null;
  readonly subscriptions: number;
  /** Messages that are queued or in flight. */
  readonly queuedMessages: number;
  /** Size of those messages, as the limits count it. */
  readonly queuedBytes: number;
  /** Incoming QoS 2 messages that await PUBREL. */
  readonly unreleased: number;
  readonly hasWill: boolean;
}

/** The contents of a data directory. */
export interface FolderSummary extends DestinationSummaries {
  /** Sessions, sorted by size, largest first. */
  readonly sessions: readonly SessionSummary[];
  /** The totals of all sessions, including those beyond `sessionsMax`. */
  readonly sessionTotals: Readonly<Record<"count" | "queuedMessages" | "queuedBytes", number>>;
  readonly retainedMessages: number;
  readonly retainedBytes: number;
  /** Number and size of the delayed messages. */
  readonly delayedMessages: number;
  readonly delayedBytes: number;
  /** Size of the database on disk. */
  readonly storeBytes: number;
}

/** Options of {@link inspectFolder}. */
export interface InspectOptions extends FolderReports {
  /** True to read and verify every message of the sessions, streams and queues. */
  readonly verifies?: boolean;
  /** The number of sessions to return, which bounds the memory. Default: all. */
  readonly sessionsMax?: number;
  /** Called with a number of missing or corrupt messages outside streams and work queues. */
  readonly onLost?: (messages: number) => void;
}

/**
 * Summarizes the data directory of a stopped broker.
 * @throws AkasaError `file_missing`, `store_locked`, `store_damaged`, `store_too_new`
 */
export async function inspectFolder(path: string, options: InspectOptions = {}): Promise<FolderSummary> {
  const { verifies = false, sessionsMax = Infinity, onLost = () => {}, onProgress = () => {} } = options;
  await using view = await viewFolder(path, options);
  await using readers = await readView(view);
  const { journal, reader, wallTimeOf } = readers;
  const totals = new FolderTotals(wallTimeOf, sessionsMax);
  for await (const entries of reader.contents(totals)) onProgress(entries);
  if (verifies) for await (const page of reader.queuedMessages({ onLost })) onProgress(page.length);
  const destinations = await summarizeDestinations(journal, view, options);
  if (view.omittedMessages > 0) onLost(view.omittedMessages);
  const { sessionTotals, retainedMessages, retainedBytes, delayedMessages, delayedBytes } = totals;
  const messages = { retainedMessages, retainedBytes, delayedMessages, delayedBytes };
  return { sessions: totals.largestSessions(), sessionTotals, ...messages, ...destinations, storeBytes: view.bytes };
}

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

class FolderTotals implements ViewVisitor {
  readonly sessionTotals = { count: 0, queuedMessages: 0, queuedBytes: 0 };
  retainedMessages = 0;
  retainedBytes = 0;
  delayedMessages = 0;
  delayedBytes = 0;
  readonly #wallTimeOf: (stored: number) => number;
  readonly #sessionsMax: number;
  readonly #page = new Map<number, Mutable<SessionSummary>>();
  #candidates: SessionSummary[] = [];

  constructor(wallTimeOf: (stored: number) => number, sessionsMax: number) {
    this.#wallTimeOf = wallTimeOf;
    this.#sessionsMax = sessionsMax;
  }

  largestSessions(): SessionSummary[] {
    return this.#candidates
      .toSorted((one, other) => other.queuedBytes - one.queuedBytes || (one.clientId < other.clientId ? -1 : 1))
      .slice(0, this.#sessionsMax);
  }

  endSessions(): void {
    for (const session of this.#page.values()) {
      this.sessionTotals.count++;
      this.sessionTotals.queuedMessages += session.queuedMessages;
      this.sessionTotals.queuedBytes += session.queuedBytes;
      this.#candidates.push(session);
    }
    this.#page.clear();
    if (this.#candidates.length > this.#sessionsMax * 2) this.#candidates = this.largestSessions();
  }

  session(session: number, clientId: string, expirySeconds: number): void {
    this.#page.set(session, {
      clientId,
      expirySeconds,
      offlineSince: null,
      subscriptions: 0,
      queuedMessages: 0,
      queuedBytes: 0,
      unreleased: 0,
      hasWill: false,
    });
  }

  presence(session: number, offlineSince: number): void {
    this.#of(session).offlineSince = offlineSince > 0 ? this.#wallTimeOf(offlineSince) : null;
  }

  subscription(session: number, filter: string): void {
    const of = this.#of(session);
    if (!isFlowSession(of.clientId) && !filter.startsWith(replayRecordPrefix)) of.subscriptions++;
  }

  will(session: number): void {
    this.#of(session).hasWill = true;
  }

  received(session: number): void {
    this.#of(session).unreleased++;
  }

  queued(session: number, storedBytes: number): void {
    const of = this.#of(session);
    of.queuedMessages++;
    of.queuedBytes += storedBytes;
  }

  retained(publication: Publication): void {
    if (recordNameOf(publication.topic.name) !== null) return;
    this.retainedMessages++;
    this.retainedBytes += publication.storedBytes;
  }

  delayed({ publication }: StoredDelayed): void {
    this.delayedMessages++;
    this.delayedBytes += publication.storedBytes;
  }

  #of(session: number): Mutable<SessionSummary> {
    return this.#page.get(session) as Mutable<SessionSummary>;
  }
}
