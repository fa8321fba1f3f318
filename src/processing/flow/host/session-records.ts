// Stores the record of each remote MQTT session, as the state records of an in-process session.
import type { RecordedFilter, RecordedSubscription, SessionRecord } from "../bridge/remote-subscriptions.ts";
import { StoredValues, type StoredValuesDependencies } from "./stored-values.ts";

const sessionPrefix = "$bridge/";

/** The records of remote sessions, by key. */
export class SessionRecords {
  readonly #dependencies: StoredValuesDependencies;
  readonly #values: StoredValues<RecordedFilter | RecordedSubscription>;

  constructor(dependencies: StoredValuesDependencies) {
    this.#dependencies = dependencies;
    this.#values = new StoredValues("bridge", dependencies);
  }

  /** Returns an empty record for an unknown key. */
  read(key: string): SessionRecord {
    const entries = this.#values.read(sessionPrefix + key);
    return {
      filters: entries.filter((entry) => "flow" in entry),
      subscriptions: entries.filter((entry) => "session" in entry),
    };
  }

  /** The record is committed at the end of the turn. */
  write(key: string, { filters, subscriptions }: SessionRecord): void {
    this.#values.write(sessionPrefix + key, [...filters, ...subscriptions]);
  }

  /**
   * Moves the unused records of some remote sessions to a key, as needed after a connection file was renamed.
   * @param used keys whose records stay
   */
  adopt(key: string, sessions: readonly string[], used: ReadonlySet<string>): void {
    for (const other of this.#keys().filter((one) => one !== key && !used.has(one))) {
      const old = this.read(other);
      if (!old.subscriptions.some(({ session }) => sessions.includes(session))) continue;
      const own = this.read(key);
      const filters = [...old.filters, ...own.filters];
      const subscriptions = [...old.subscriptions, ...own.subscriptions].map((one) => ({ ...one, options: null }));
      this.write(key, {
        filters: [...new Map(filters.map((one) => [`${one.flow} ${one.filter}`, one])).values()],
        subscriptions: [...new Map(subscriptions.map((one) => [`${one.session} ${one.filter}`, one])).values()],
      });
      this.write(other, { filters: [], subscriptions: [] });
    }
  }

  /**
   * Marks the subscriptions of all other records as unknown. A connection test or a renamed connection file may change
   * a remote session while its record is not in use.
   */
  distrustAllBut(used: ReadonlySet<string>): void {
    for (const key of this.#keys()) {
      if (used.has(key)) continue;
      const { filters, subscriptions } = this.read(key);
      this.write(key, { filters, subscriptions: subscriptions.map((one) => ({ ...one, options: null })) });
    }
  }

  #keys(): readonly string[] {
    const clientIds = [...this.#dependencies.sessions.keys()].filter((clientId) => clientId.startsWith(sessionPrefix));
    return clientIds.map((clientId) => clientId.slice(sessionPrefix.length));
  }
}
