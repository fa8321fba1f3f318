// Small JSON values that are stored as the subscriptions of an in-process session. They are therefore replicated,
// backed up and handed off like the queues that they describe.
import type { TopicFilter } from "../../protocol/mod.ts";
import type { FlowsDependencies } from "../host/flows.ts";

/** Precedes a value as JSON in base64. Clients cannot publish below `$SYS`, so the subscriptions match nothing. */
const filterPrefix = "$SYS/flow-record/";

const clientOptions = {
  queueLimits: { queuedMessagesMax: 0, storedMessagesMax: 0, queuedBytesMax: 0 },
  windowMessages: 1,
  windowBytes: 1,
  receive: (): void => {},
};

/** Reads and writes sets of values. A value has at most 48 KB. Changes are committed at the end of the turn. */
export class StoredValues<Value> {
  readonly #dependencies: Pick<FlowsDependencies, "sessions" | "openClient">;

  constructor(dependencies: Pick<FlowsDependencies, "sessions" | "openClient">) {
    this.#dependencies = dependencies;
  }

  read(clientId: string): readonly Value[] {
    return this.#filtersOf(clientId).map(
      (filter) => JSON.parse(Buffer.from(filter.slice(filterPrefix.length), "base64url").toString()) as Value,
    );
  }

  /** Replaces the session's values. Writing no values deletes the session. */
  write(clientId: string, values: readonly Value[]): void {
    const filters = values.map((value) => filterPrefix + Buffer.from(JSON.stringify(value)).toString("base64url"));
    if (filters.toSorted().join() === this.#filtersOf(clientId).toSorted().join()) return;
    const client = this.#dependencies.openClient({ clientId, ...clientOptions });
    if (values.length === 0) return client.deleteSession();
    client.subscribe(filters as TopicFilter[]);
    client.close();
  }

  #filtersOf(clientId: string): readonly string[] {
    return Array.from(this.#dependencies.sessions.get(clientId)?.subscriptions ?? [], ({ node }) => node.filter);
  }
}
