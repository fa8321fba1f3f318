/** The times of the last logins, in milliseconds since 1970. */
export interface LoginTimes {
  /** By the qualified user name. */
  readonly users: ReadonlyMap<string, number>;
  /** By the serial number of the client certificate. */
  readonly certificates: ReadonlyMap<string, number>;
}

/** Selects the entries of {@link LoginTimes}. */
export interface LoginQuery {
  readonly users: readonly string[];
  /** `recent` covers at least the last ten seconds, and reads no file. */
  readonly certificates: readonly string[] | "all" | "recent";
}

/** Remembers when users and certificates have last logged in on one shard. */
export interface LoginHistory {
  add(kind: keyof LoginTimes, key: string, time: number): void;
  find(query: LoginQuery): Promise<LoginTimes>;
}
