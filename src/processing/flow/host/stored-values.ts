// Small JSON values in the state records of in-process sessions. They are therefore replicated, backed up and handed
// off like the queues that they describe.
import type { LocalClient, LocalClientOptions, LocalSession } from "../../../mqtt/session/mod.ts";
import { recordBytesMax, type StateRecord } from "../../../storage/store/mod.ts";

/** Dependencies of {@link StoredValues}. */
export interface StoredValuesDependencies {
  readonly sessions: ReadonlyMap<string, LocalSession>;
  readonly openClient: (options: LocalClientOptions) => LocalClient;
}

const clientOptions = {
  queueLimits: { queuedMessagesMax: 0, storedMessagesMax: 0, queuedBytesMax: 0 },
  windowMessages: 1,
  windowBytes: 1,
  receive: (): void => {},
};

/** Reads and writes sets of values. A value over 48 KB is left out. Changes are committed at the end of the turn. */
export class StoredValues<Value> {
  readonly #kind: StateRecord["kind"];
  readonly #dependencies: StoredValuesDependencies;

  constructor(kind: StateRecord["kind"], dependencies: StoredValuesDependencies) {
    this.#kind = kind;
    this.#dependencies = dependencies;
  }

  read(clientId: string): readonly Value[] {
    return this.#textsOf(clientId).map((text) => JSON.parse(text) as Value);
  }

  /** Replaces the session's values. Writing no values deletes the session. */
  write(clientId: string, values: readonly Value[]): void {
    const texts = values
      .map((value) => JSON.stringify(value))
      .filter((text) => Buffer.byteLength(text) <= recordBytesMax);
    if (texts.toSorted().join() === this.#textsOf(clientId).toSorted().join()) return;
    const client = this.#dependencies.openClient({ clientId, ...clientOptions });
    if (texts.length === 0) return client.deleteSession();
    client.replaceRecords(texts.map((value) => ({ kind: this.#kind, value })));
    client.close();
  }

  #textsOf(clientId: string): readonly string[] {
    return this.#dependencies.sessions.get(clientId)?.records.map(({ value }) => value) ?? [];
  }
}
