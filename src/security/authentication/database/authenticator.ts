// The `postgresql`, `mysql` and `sqlite` authenticators.

import { isDeepStrictEqual } from "node:util";

import { errorDetail, Redactor, systemReason } from "../../../foundation/base/mod.ts";
import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { AuthenticationRequest, Authenticator, Refused, Verdict } from "../authenticator.ts";
import type { Principal } from "../authorizer.ts";
import type { WorkLimits } from "../bounded-work.ts";
import type { StoredHash } from "../checks/hash-cost.ts";
import { type PasswordAttempt, PasswordChecks } from "../checks/password-checks.ts";
import { Credential, markOfHash, type Recheck, rechecks, revoked } from "../credential.ts";
import { type Expiring, ExpiringCache } from "../external/expiring-cache.ts";
import { ClientAccess } from "../external/external-permissions.ts";
import {
  type LookupDependencies,
  LookupFailures,
  refusedUnavailable,
  rightsEnd,
  startupError,
} from "../external/lookups.ts";
import { type ClientNames, ClientRights, type UserRights } from "./client-rights.ts";
import { ConnectionPool, type SqlConnection } from "./connection-pool.ts";
import { openDriver, type UserDatabase } from "./drivers.ts";
import { UserQueries, type UserRow } from "./user-queries.ts";

export type { UserDatabase } from "./drivers.ts";

/** Dependencies of a {@link DatabaseAuthenticator}. */
export interface DatabaseDependencies extends LookupDependencies {
  /** Limits for slow password checks. */
  readonly limits: WorkLimits;
}

interface OpenDatabase {
  readonly queries: UserQueries;
  readonly pool: ConnectionPool;
  readonly redactor: Redactor;
}

type Login = Omit<PasswordAttempt, "stored"> & ClientNames;

/** What a connected client remembers of its login. */
interface LoginMark {
  /** The name that the client sent, which may differ from the stored name. */
  readonly loginName: string;
  /** See `markOfHash`. */
  readonly hash: number;
}

/** The result of the password query; null if the lookup failed. */
type Found = { readonly row: UserRow | string | null } | null;

const unknown: Verdict = { kind: "unknown" };
const refusedUser: Refused = {
  kind: "refused",
  reasonCode: ReasonCode.badUserNameOrPassword,
  reason: "there is no such user",
};

/** Verified passwords are bound to their hashes, so they need no expiry. This many take about 20 MB. */
const verifiedMin = 100_000;

/** How long a call of `lacksUser` waits for its turn before its result counts as uncertain. */
const userSearchMilliseconds = 10_000;

/**
 * Authenticates and authorizes clients with SQL queries. The cache can only accept a login, so a new user or a new
 * password works immediately. A lookup that fails refuses the client with 0x88 Server unavailable.
 */
export class DatabaseAuthenticator implements Authenticator {
  readonly #settings: UserDatabase["settings"];
  readonly #database: OpenDatabase;
  readonly #services: DatabaseDependencies;
  readonly #checks: PasswordChecks;
  readonly #failures: LookupFailures;
  readonly #users: ExpiringCache<UserRow & Expiring>;
  readonly #rights: ExpiringCache<UserRights>;
  /** Running lookups of access rights, which the clients of one user share. */
  readonly #renewals = new Map<string, Promise<UserRights | null>>();
  /** The lookups of each round of rechecks, which the clients of one user share. */
  readonly #rounds = new WeakMap<object, Map<string, Promise<Found>>>();
  /** Unknown users take as long as the latest known user; at first as long as mosquitto-go-auth's default hash. */
  #decoy: StoredHash = {
    hashing: { kind: "pbkdf2", digest: "sha512", iterations: 100_000 },
    salt: Buffer.alloc(16),
    hash: Buffer.alloc(32),
  };
  #closed = false;
  /** Calls of {@link lacksUser} take turns. They come in a burst after a restart, when logins need the connections. */
  #lastSearch = Promise.resolve(false);

  private constructor({ kind, settings }: UserDatabase, database: OpenDatabase, services: DatabaseDependencies) {
    this.#settings = settings;
    this.#database = database;
    this.#services = services;
    this.#checks = new PasswordChecks({ ...services, verifiedMax: Math.max(verifiedMin, settings.max_cache_entries) });
    this.#failures = new LookupFailures(kind, services);
    this.#users = new ExpiringCache(settings.max_cache_entries, services.clock);
    this.#rights = new ExpiringCache(settings.max_cache_entries, services.clock);
  }

  /** @throws AkasaError `config_invalid` for an invalid query or login, or a missing driver, secret or file */
  static async open(database: UserDatabase, services: DatabaseDependencies): Promise<DatabaseAuthenticator> {
    const { max_connections: connectionsMax, timeout_milliseconds: timeoutMilliseconds } = database.settings;
    const redactor = new Redactor();
    try {
      const queries = new UserQueries(database);
      const connect = await openDriver(database, redactor);
      const pool = new ConnectionPool({ connect, connectionsMax, timeoutMilliseconds }, services.clock);
      return new DatabaseAuthenticator(database, { queries, pool, redactor }, services);
    } catch (error) {
      throw startupError(database.kind, error);
    }
  }

  authenticate(request: AuthenticationRequest): Verdict | Promise<Verdict> {
    const { userName, password, clientId } = request;
    if (userName === null || password === null) return unknown;
    return this.#logIn({ request, userName, clientId, password: Buffer.from(password) });
  }

  get rulesFrom(): "lookup" | undefined {
    return (this.#settings.acl_query ?? this.#settings.superuser_query) === null ? undefined : "lookup";
  }

  async assume({ userName, clientId }: AuthenticationRequest): Promise<Verdict> {
    if (userName === null) return unknown;
    const found = await this.#find(userName);
    if (found === null) return refusedUnavailable;
    if (found.row === null) return unknown;
    return typeof found.row === "string" ? { ...refusedUser, reason: found.row } : this.#accept(clientId, found.row);
  }

  lacksUser(userName: string, tenant: string | undefined): Promise<boolean> {
    const { clock } = this.#services;
    const deadline = clock.now() + userSearchMilliseconds;
    this.#lastSearch = this.#lastSearch.then(async () => {
      const found = this.#closed || clock.now() > deadline ? null : await this.#find(userName);
      if (found === null) return false;
      const { row } = found;
      return row === null || typeof row === "string" || (row.attributes.tenant ?? tenant) !== tenant;
    });
    return this.#lastSearch;
  }

  async lookUp({ clientId, identity }: Principal, mark: LoginMark, round: object): Promise<Recheck> {
    const lookups = this.#rounds.get(round) ?? new Map<string, Promise<Found>>();
    const lookup = lookups.get(mark.loginName) ?? this.#find(mark.loginName);
    this.#rounds.set(round, lookups.set(mark.loginName, lookup));
    const found = await lookup;
    if (found === null) return rechecks.unavailable;
    const { row } = found;
    const isUser = typeof row === "object" && row?.userName === identity.userName;
    if (!isUser || row.attributes.tenant !== identity.tenant) {
      // Otherwise the client could reconnect from the cache.
      this.#users.delete(mark.loginName);
      return revoked(isUser ? "the user has moved to another tenant" : "the user has been removed or disabled");
    }
    const isSamePassword = markOfHash(row.stored.hash) === mark.hash;
    const { acl_query, superuser_query } = this.#settings;
    // With `acl_query`, the client's permissions renew themselves.
    const rights = acl_query === null && superuser_query !== null ? await this.#rightsOf(row.userName) : null;
    const isSameRole = rights === null || (rights.filters === "all") === (identity.externalAccess !== undefined);
    const isSame = isSameRole && isDeepStrictEqual(row.attributes.groups ?? [], identity.groups ?? []);
    if (!isSame || !isSamePassword) this.#users.delete(mark.loginName);
    const renewed = isSame ? null : await this.#accept(clientId, row, mark);
    if (renewed?.kind !== "accepted") return isSamePassword ? rechecks.valid : rechecks.passwordChanged;
    return { kind: isSamePassword ? "changed" : "passwordChanged", identity: renewed };
  }

  async reload(): Promise<void> {
    this.#users.clear();
    this.#rights.clear();
  }

  close(): void {
    this.#closed = true;
    this.#database.pool.close();
    this.#checks.close();
    this.#failures.end();
  }

  async #logIn(login: Login): Promise<Verdict> {
    const { userName, clientId, request } = login;
    const { counters, clock, logger } = this.#services;
    const cached = this.#users.get(userName);
    if (cached !== null && this.#checks.isKnownToMatch({ ...login, stored: cached.stored })) {
      counters.callOutCached++;
      return this.#accept(clientId, cached, markOf(userName, cached));
    }
    counters.waiting++;
    const found = await this.#find(userName, request.isWaiting);
    counters.waiting--;
    if (found === null) return refusedUnavailable;
    const { row } = found;
    const decoy = (): Verdict | Promise<Verdict> =>
      this.#checks.check({ ...login, stored: this.#decoy }, refusedUser, refusedUser);
    this.#users.delete(userName);
    if (row === null) return { kind: "unknown", decoy };
    if (typeof row === "string") {
      logger.warn("invalid row in the user database; refusing the login", { userName, problem: row });
      return decoy();
    }
    // A real hash would let a decoy check confirm a guess of its password in the cache of verified passwords.
    this.#decoy = { ...row.stored, hash: Buffer.alloc(row.stored.hash.length, ".") };
    this.#users.set(userName, { ...row, end: clock.now() + this.#settings.cache_seconds * 1000 });
    const verdict = await this.#checks.check({ ...login, stored: row.stored }, { kind: "accepted", userName });
    return verdict.kind === "accepted" ? this.#accept(clientId, row, markOf(userName, row)) : verdict;
  }

  #find(userName: string, isWanted?: () => boolean): Promise<Found> {
    const { queries } = this.#database;
    return this.#lookUp(async (connection) => ({ row: await queries.user(connection, userName) }), isWanted);
  }

  /** Adds the access rights. Takes no `Login`, so that the result cannot keep the password or the connection. */
  async #accept(clientId: string, { userName, attributes }: UserRow, mark?: LoginMark): Promise<Verdict> {
    const { acl_query, superuser_query } = this.#settings;
    const { clock } = this.#services;
    const credential = mark === undefined ? {} : { credential: new Credential(this, mark) };
    const accepted = { kind: "accepted", userName, ...attributes, ...credential } as const;
    if (acl_query === null && superuser_query === null) return accepted;
    const rights = await this.#rightsOf(userName);
    if (rights === null) return refusedUnavailable;
    if (acl_query === null && rights.filters !== "all") return accepted;
    const source = new ClientRights({ userName, clientId }, rights, () => this.#rightsOf(userName), clock);
    return { ...accepted, externalAccess: new ClientAccess(source, clock) };
  }

  async #rightsOf(userName: string): Promise<UserRights | null> {
    const known = this.#rights.get(userName) ?? this.#renewals.get(userName);
    if (known !== undefined) return known;
    const renewal = this.#lookUp(async (connection) => {
      const filters = await this.#database.queries.filters(connection, userName);
      return { filters, end: rightsEnd(this.#services.clock, this.#settings.cache_seconds) };
    });
    this.#renewals.set(userName, renewal);
    const rights = await renewal;
    this.#renewals.delete(userName);
    if (rights !== null) this.#rights.set(userName, rights);
    return rights;
  }

  /** Resolves to null if the lookup fails or is no longer wanted. */
  async #lookUp<Result>(
    lookUp: (connection: SqlConnection) => Promise<Result>,
    isWanted?: () => boolean,
  ): Promise<Result | null> {
    const { pool, redactor } = this.#database;
    try {
      const result = await pool.run(lookUp, isWanted);
      if (result !== null) this.#failures.end();
      return result;
    } catch (error) {
      // A failure to connect to several addresses has no message.
      if (!this.#closed) this.#failures.add(redactor.redact(errorDetail(error) || systemReason(error)));
      return null;
    }
  }
}

function markOf(loginName: string, { stored }: UserRow): LoginMark {
  return { loginName, hash: markOfHash(stored.hash) };
}
