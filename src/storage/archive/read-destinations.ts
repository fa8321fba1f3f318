// Reads the streams and queues of a data directory page by page. Retention limits apply, but nothing is deleted.
import type {
  AvailableMessage,
  Destination,
  DestinationStatus,
  GroupIdentity,
  QueueDeadLetter,
  QueuePage,
  ReadStreams,
  StreamPage,
} from "../store/mod.ts";
import type { DestinationSource } from "./archive-line.ts";

/** A stream or queue of a data directory. */
export interface FoundDestination extends Pick<Destination, "id" | "definition">, DestinationStatus {
  readonly source: DestinationSource;
}

const messagesPerPage = 1000;

/** Returns all streams and queues, oldest first. */
export async function readDestinations(read: ReadStreams): Promise<FoundDestination[]> {
  return (await readAll(read)).filter(({ definition }) => !("group" in definition));
}

/** Returns the windows of all consumer groups. */
export async function readGroups(read: ReadStreams): Promise<(FoundDestination & { readonly group: GroupIdentity })[]> {
  return (await readAll(read)).flatMap((found) =>
    found.definition.kind === "queue" && found.definition.group !== undefined
      ? [{ ...found, group: found.definition.group }]
      : [],
  );
}

async function readAll(read: ReadStreams): Promise<FoundDestination[]> {
  const { destinations, statuses } = await read({ kind: "watch", after: -1 });
  const byId = new Map(statuses.map((status) => [status.id, status]));
  return (destinations ?? []).map(({ id, definition, declaredBy }) => ({
    ...(byId.get(id) ?? { id, next: 0, queue: null }),
    definition,
    source: declaredBy === null ? "api" : declaredBy.length > 0 ? "configuration" : "removed",
  }));
}

/** Yields the retained messages of a stream. The `lost` messages of a page are missing or corrupt. */
export async function* streamPages(read: ReadStreams, { id, next }: FoundDestination): AsyncGenerator<StreamPage> {
  const extent = await read({ kind: "extent", id });
  for (let from = extent?.first ?? next; from < next;) {
    const page = await read({ kind: "read", id, from, filter: null });
    if (page === null) return;
    yield page;
    from = page.sparse?.end ?? page.start + page.timestamps.length;
  }
}

/** Yields the messages of a queue, including those in flight, and its dead letters, together in offset order. */
export async function* queueEntries(read: ReadStreams, id: number): AsyncGenerator<AvailableMessage | QueueDeadLetter> {
  const range = { id, limit: messagesPerPage };
  const letters = entriesOf((from) => read({ kind: "deadLetters", ...range, from }));
  let letter = await letters.next();
  for await (const message of entriesOf((from) => read({ kind: "available", ...range, from, includesClaimed: true }))) {
    for (; letter.done !== true && letter.value.offset < message.offset; letter = await letters.next()) {
      yield letter.value;
    }
    yield message;
  }
  for (; letter.done !== true; letter = await letters.next()) yield letter.value;
}

async function* entriesOf<Entry>(readPage: (from: number) => Promise<QueuePage<Entry> | null>): AsyncGenerator<Entry> {
  for (let page = await readPage(0); page !== null; page = page.isLast ? null : await readPage(page.to)) {
    yield* page.messages;
  }
}
