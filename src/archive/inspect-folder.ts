import { isFlowSession, type Publication, type StoredDelayed, type StoredQueue } from "../store/mod.ts";
import { type DestinationSummaries, summarizeDestinations } from "./inspect-destinations.ts";
import { type FolderReports, type FolderVisitor, readView, viewFolder } from "./open-folder.ts";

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
  /** Called with a number of missing or corrupt messages outside streams and work queues. */
  readonly onLost?: (messages: number) => void;
}

/**
 * Summarizes the data directory of a stopped broker.
 * @throws AkasaError `file_missing`, `store_locked`, `store_damaged`, `store_too_new`
 */
export async function inspectFolder(path: string, options: InspectOptions = {}): Promise<FolderSummary> {
  const totals = new FolderTotals();
  await using view = await viewFolder(path, options);
  const journal = await readView(view, totals, options.onProgress);
  const { storeBytes } = journal.statistics;
  await using _ = { [Symbol.asyncDispose]: () => journal.close() };
  const { verifies = false, onLost = () => {}, onProgress = () => {} } = options;
  if (verifies) {
    const isWanted = (session: number): boolean => totals.sessions.has(session);
    for await (const page of journal.queuedMessages({ isWanted, onLost })) onProgress(page.length);
  }
  if (view.omittedMessages > 0) onLost(view.omittedMessages);
  const destinations = await summarizeDestinations(journal, view, options);
  const sessions = [...totals.sessions.values()].toSorted(
    (one, other) => other.queuedBytes - one.queuedBytes || (one.clientId < other.clientId ? -1 : 1),
  );
  const { retainedMessages, retainedBytes, delayedMessages, delayedBytes } = totals;
  return { sessions, retainedMessages, retainedBytes, delayedMessages, delayedBytes, ...destinations, storeBytes };
}

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

class FolderTotals implements FolderVisitor {
  wallTimeOf = (stored: number): number => stored;
  readonly sessions: Map<number, Mutable<SessionSummary>> = new Map();
  retainedMessages = 0;
  retainedBytes = 0;
  delayedMessages = 0;
  delayedBytes = 0;

  session(session: number, clientId: string, expirySeconds: number): void {
    this.sessions.set(session, {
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
    this.#of(session).offlineSince = offlineSince > 0 ? this.wallTimeOf(offlineSince) : null;
  }

  subscription(session: number): void {
    const of = this.#of(session);
    if (!isFlowSession(of.clientId)) of.subscriptions++;
  }

  will(session: number): void {
    this.#of(session).hasWill = true;
  }

  received(session: number): void {
    this.#of(session).unreleased++;
  }

  queue({ session, messages, bytes }: StoredQueue): void {
    const of = this.#of(session);
    of.queuedMessages = messages;
    of.queuedBytes = bytes;
  }

  retained(publication: Publication): void {
    this.retainedMessages++;
    this.retainedBytes += publication.storedBytes;
  }

  delayed({ publication }: StoredDelayed): void {
    this.delayedMessages++;
    this.delayedBytes += publication.storedBytes;
  }

  #of(session: number): Mutable<SessionSummary> {
    return this.sessions.get(session) as Mutable<SessionSummary>;
  }
}
