// The `password_file` authenticator. `checks/` verifies the passwords, and is loaded on demand.

import { createHash } from "node:crypto";
import {
  type Clock,
  finishInSlices,
  loadTextBytes,
  type Logger,
  noUsersLine,
  TruncationGuard,
  warnOfInvalidLines,
  WatchedFile,
} from "../../foundation/base/mod.ts";
import { ReasonCode } from "../../foundation/protocol/mod.ts";
import type { AuthenticationRequest, Authenticator, Refused, Verdict } from "./authenticator.ts";
import { AuthenticationCounters } from "./authentication-counters.ts";
import type { Principal } from "./authorizer.ts";
import type { WorkLimits } from "./bounded-work.ts";
import type { PasswordChecks } from "./checks/password-checks.ts";
import type { ReconnectEstimate } from "./checks/reconnect-estimate.ts";
import { Credential, markOfHash, type Recheck, rechecks, revoked } from "./credential.ts";
import { declaredFileOptions, type DeclaredUsers, hashDeclaredUsers } from "./declared-users.ts";
import { passwordFileOptions } from "./password-file.ts";
import { PasswordSet } from "./password-set.ts";
import { parsePasswords, type PasswordFormat } from "./password-text.ts";
import { splitUserKey, userKey } from "./password-users.ts";

/** Dependencies of a {@link PasswordFileAuthenticator}. */
export interface PasswordFileDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Default: auto. */
  readonly format?: PasswordFormat;
  /** Limits on concurrent and queued hashes. Additional clients are refused with Server busy. */
  readonly limits: WorkLimits;
  /** Default: no metrics are recorded. */
  readonly counters?: AuthenticationCounters;
  /** True: a name may occur only once, even in different tenants. */
  readonly hasUniqueNames?: boolean;
  /** Called with the user names after each load. Names can repeat. */
  readonly onRead?: (names: Iterable<string>) => void;
  /** Called after a reload has taken effect. */
  readonly onChange?: () => void;
}

type UserSource = Pick<WatchedFile<PasswordSet>, "content" | "reload" | "close">;

const warning = "password file contains weak hashes; set these passwords again with a stronger hash";
const skippedWarning = "password file: users whose names are not UTF-8 cannot log in; save the file as UTF-8";
const emptyWarning = "password file has no users; refusing new logins and keeping connected clients";
const refusedUser = refusal("there is no such user");
const refusedClosed = refusal("the broker is stopping");
const unknown: Verdict = { kind: "unknown" };

/** A login that specifies no tenant costs one hash for each user of its name, up to this number. */
const namesakesMax = 16;
const refusedNamesakes = refusal(
  `more than ${namesakesMax} tenants have this user name; the listener or the certificate must specify the tenant`,
);
const refusedAmbiguous = refusal("the user name and password are valid in several tenants");

/** Accepts a client only if its password matches exactly one user of its name, and every check has run. */
function soleMatch(verdicts: readonly Verdict[]): Verdict {
  const unchecked = verdicts.find(
    (verdict) => verdict.kind === "refused" && verdict.reasonCode !== ReasonCode.badUserNameOrPassword,
  );
  const matches = verdicts.filter(({ kind }) => kind === "accepted");
  return unchecked ?? (matches.length > 1 ? refusedAmbiguous : (matches[0] ?? verdicts[0] ?? refusedUser));
}

function refusal(reason: string): Refused {
  return { kind: "refused", reasonCode: ReasonCode.badUserNameOrPassword, reason };
}

/**
 * Authenticates clients against a password file. The file is polled every second; an unreadable or invalid file is
 * reported and the previous users stay in effect. Refuses with 0x86 Bad User Name or Password, or with 0x89 Server busy
 * if the hash queue is full.
 */
export class PasswordFileAuthenticator implements Authenticator {
  readonly #file: UserSource;
  readonly #checks: PasswordChecks;
  #closed = false;

  private constructor(file: UserSource, checks: PasswordChecks) {
    this.#file = file;
    this.#checks = checks;
  }

  /**
   * Reads a password file, or the users that the configuration declares.
   *
   * @throws AkasaError `file_missing`, `file_unreadable`, or `file_malformed` with the number of the bad line.
   */
  static async open(
    source: string | DeclaredUsers,
    services: PasswordFileDependencies,
  ): Promise<PasswordFileAuthenticator> {
    const { PasswordChecks } = await import("./checks/password-checks.ts");
    const { clock, limits, counters = new AuthenticationCounters() } = services;
    const checks = new PasswordChecks({ clock, limits, counters, verifiedMax: Infinity });
    const isFile = typeof source === "string" || source.key === "users_file";
    const path = typeof source === "string" ? source : isFile ? source.value : "auth.users";
    const fileOptions = typeof source === "string" ? passwordFileOptions : declaredFileOptions;
    const guard = new TruncationGuard(path);
    const options = {
      path,
      name: "password file",
      read: async () => {
        const text = isFile ? guard.check(await loadTextBytes(path, fileOptions)) : source.value;
        const hashed = typeof source === "string" ? text : await finishInSlices(hashDeclaredUsers(source, text));
        const users = await finishInSlices(parsePasswords(hashed, path, services.format, services));
        warnOfInvalidLines(services.logger, skippedWarning, path, users.skippedLines);
        await finishInSlices(checks.keepUsers((key) => users.get(...splitUserKey(key)) !== null));
        services.onRead?.(users.names());
        return new PasswordSet(users, { mayBeTruncated: users.size === 0 && !text.includes(noUsersLine) });
      },
      onChange: () => {
        if (services.onChange !== undefined && file.content.mayBeTruncated)
          services.logger.warn(emptyWarning, { file: path });
        services.onChange?.();
      },
      fields: ({ users }: PasswordSet) => ({ users: users.size }),
      stays: "the previous users",
    };
    const file: UserSource = isFile
      ? await WatchedFile.open(options, services)
      : { content: await options.read(), reload: async () => {}, close: () => {} };
    const users = file.content.users.quicklyGuessed;
    if (users > 0) services.logger.warn(warning, { file: path, users });
    return new PasswordFileAuthenticator(file, checks);
  }

  authenticate(request: AuthenticationRequest): Verdict | Promise<Verdict> {
    const { userName, password } = request;
    if (this.#closed) return refusedClosed;
    if (userName === null || password === null) return unknown;
    const entries = this.#file.content.candidates(userName, request.tenant, namesakesMax + 1);
    if (entries.length > namesakesMax) return refusedNamesakes;
    const verdicts = entries.map((stored) => {
      const { tenant } = stored;
      const credential = new Credential(this, markOfHash(stored.hash));
      const accepted: Verdict = { kind: "accepted", userName, ...(tenant === undefined ? {} : { tenant }), credential };
      return this.#checks.check({ request, userName: userKey(userName, tenant), password, stored }, accepted);
    });
    if (verdicts.length > 1) return Promise.all(verdicts.map(async (verdict) => verdict)).then(soleMatch);
    if (verdicts[0] !== undefined) return verdicts[0];
    // The transport may reuse the buffer before the decoy runs.
    const attempt = { request, userName, password: Buffer.from(password), stored: this.#file.content.decoy(userName) };
    return { kind: "unknown", decoy: () => this.#checks.check(attempt, refusedUser, refusedUser) };
  }

  assume({ userName, tenant }: AuthenticationRequest): Verdict {
    const [entry] = userName === null ? [] : this.#file.content.candidates(userName, tenant, 1);
    if (entry === undefined) return unknown;
    return { kind: "accepted", userName, ...(entry.tenant === undefined ? {} : { tenant: entry.tenant }) };
  }

  recheck({ identity: { userName, tenant } }: Principal, mark: number): Recheck {
    const { users, mayBeTruncated } = this.#file.content;
    if (mayBeTruncated) return rechecks.unavailable;
    const entry = users.get(userName ?? "", tenant);
    if (entry === null) return revoked("the user has been removed, or has moved to another tenant");
    return markOfHash(entry.hash) === mark ? rechecks.valid : rechecks.passwordChanged;
  }

  lacksUser(userName: string, tenant: string | undefined): boolean {
    const { users, mayBeTruncated } = this.#file.content;
    // A user without a tenant gets the tenant of the listener.
    return !mayBeTruncated && (users.get(userName, tenant) ?? users.get(userName, undefined)) === null;
  }

  mayKnowUser(userName: string): boolean {
    return this.#file.content.users.has(userName);
  }

  /** Returns a fingerprint that changes with the user's password or tenant; null for an unknown user. */
  markOf(userName: string, tenant?: string): string | null {
    const [entry] = this.#file.content.candidates(userName, tenant, 1);
    if (entry === undefined) return null;
    return createHash("sha256")
      .update(entry.salt)
      .update(entry.hash)
      .update(entry.tenant ?? "")
      .digest("hex");
  }

  get isEmpty(): boolean {
    return this.#file.content.users.size === 0;
  }

  /** @param concurrency the number of hashes that the whole broker runs in parallel */
  async estimateReconnect(concurrency: number): Promise<ReconnectEstimate> {
    const { estimateReconnect } = await import("./checks/reconnect-estimate.ts");
    return estimateReconnect(this.#file.content.users.hashings, concurrency);
  }

  close(): void {
    this.#closed = true;
    this.#file.close();
    this.#checks.close();
  }

  /** Checks the file immediately, and reloads it if it has changed. */
  reload(): Promise<void> {
    return this.#file.reload();
  }
}
