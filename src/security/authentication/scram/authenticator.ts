// The `scram` authenticator, with users from a file or from the configuration.

import {
  finishInSlices,
  type LinedText,
  loadTextBytes,
  type Logger,
  noUsersLine,
  type Steps,
  TruncationGuard,
  warnOfInvalidLines,
  WatchedFile,
  type WatchedFileDependencies,
} from "../../../foundation/base/mod.ts";
import type { AuthenticationExchange, AuthenticationRequest, Authenticator, Verdict } from "../authenticator.ts";
import type { Principal } from "../authorizer.ts";
import { Credential, markOfHash, type Recheck, rechecks, revoked } from "../credential.ts";
import { ScramCredentials } from "./credentials.ts";
import { ScramExchange } from "./exchange.ts";
import { scramFileOptions } from "./file.ts";
import { isScramMechanism, type ScramMechanism } from "./mechanism.ts";
import { ScramLines } from "./lines.ts";
import { readScramLines, type ScramUsers } from "./text.ts";

/** The source of the users of a {@link ScramAuthenticator}. */
export type ScramSource =
  | { readonly kind: "users"; readonly users: ScramUsers }
  | { readonly kind: "file"; readonly path: string };

const skippedWarning = "SCRAM file: users whose names are not UTF-8 cannot log in; save the file as UTF-8";
const emptyWarning = "SCRAM file has no users; refusing new logins and keeping connected clients";
const unknown: Verdict = { kind: "unknown" };

type Lists = ReadonlyMap<ScramMechanism, ScramCredentials>;

interface Users {
  readonly lists: Lists;
  /** True if there are no users, and the file does not confirm that. */
  readonly mayBeTruncated: boolean;
}

interface Login {
  readonly mechanism: ScramMechanism;
  /** See `markOfHash`. */
  readonly key: number;
}

/**
 * Authenticates clients by SCRAM (RFC 5802, RFC 7677; no channel binding). The password is neither sent nor stored. A
 * CONNECT without an Authentication Method is passed to the next authenticator. Refuses with 0x86. Mechanisms are
 * offered to every name, whether the user exists or not.
 */
export class ScramAuthenticator implements Authenticator {
  readonly #mechanisms: readonly ScramMechanism[];
  readonly #lists: () => Lists;
  readonly #file: WatchedFile<Users> | null;

  private constructor(
    mechanisms: readonly ScramMechanism[],
    source: { readonly lists: () => Lists; readonly file: WatchedFile<Users> | null },
  ) {
    this.#mechanisms = mechanisms;
    this.#lists = source.lists;
    this.#file = source.file;
  }

  /**
   * Loads the users. A file is reloaded when it changes.
   *
   * @throws AkasaError `file_missing`, `file_unreadable`, or `file_malformed` with the number of the bad line.
   */
  static async open(
    mechanisms: readonly ScramMechanism[],
    source: ScramSource,
    services: WatchedFileDependencies & { readonly onChange?: () => void },
  ): Promise<ScramAuthenticator> {
    if (source.kind === "users") {
      const lists = listsOf(mechanisms, source.users);
      return new ScramAuthenticator(mechanisms, { lists: () => lists, file: null });
    }
    const guard = new TruncationGuard(source.path);
    const options = {
      path: source.path,
      name: "file of SCRAM users",
      read: async (path: string): Promise<Users> => {
        const text = guard.check(await loadTextBytes(path, scramFileOptions));
        const lists = await finishInSlices(listsIn(text, path, mechanisms, services.logger));
        return { lists, mayBeTruncated: sizeOf(lists) === 0 && !text.includes(noUsersLine) };
      },
      fields: ({ lists }: Users) => ({ users: sizeOf(lists) }),
      onChange: () => {
        if (file.content.mayBeTruncated) services.logger.warn(emptyWarning, { file: source.path });
        services.onChange?.();
      },
      stays: "the previous users",
    };
    const file: WatchedFile<Users> = await WatchedFile.open(options, services);
    return new ScramAuthenticator(mechanisms, { lists: () => file.content.lists, file });
  }

  authenticate(_request: AuthenticationRequest): Verdict {
    return unknown;
  }

  begin(method: string): AuthenticationExchange | null {
    if (!isScramMechanism(method) || !this.#mechanisms.includes(method)) return null;
    const credentials = this.#lists().get(method);
    if (credentials === undefined) return null;
    return new ScramExchange((userName) => {
      const candidate = credentials.candidate(userName);
      const login = { mechanism: method, key: markOfHash(candidate.credential.serverKey) };
      return { ...candidate, identity: { credential: new Credential(this, login) } };
    });
  }

  assume({ userName }: AuthenticationRequest): Verdict {
    for (const list of userName === null ? [] : this.#lists().values()) {
      const { real, credential, userName: name } = list.candidate(userName ?? "");
      const { tenant } = credential;
      if (real) return { kind: "accepted", userName: name, ...(tenant === undefined ? {} : { tenant }) };
    }
    return unknown;
  }

  lacksUser(userName: string, tenant: string | undefined): boolean {
    if (this.#file?.content.mayBeTruncated === true) return false;
    return [...this.#lists().values()].every((list) => {
      const stored = list.get(userName) ?? null;
      return stored === null || (stored.tenant ?? tenant) !== tenant;
    });
  }

  recheck({ identity }: Principal, { mechanism, key }: Login): Recheck {
    if (this.#file?.content.mayBeTruncated === true) return rechecks.unavailable;
    const stored =
      this.#lists()
        .get(mechanism)
        ?.get(identity.userName ?? "") ?? null;
    if (stored === null) return revoked("the user has been removed");
    if (stored.tenant !== identity.tenant) return revoked("the user has moved to another tenant");
    return markOfHash(stored.serverKey) === key ? rechecks.valid : rechecks.passwordChanged;
  }

  close(): void {
    this.#file?.close();
  }

  /** Checks the file immediately, and reloads it if it has changed. */
  async reload(): Promise<void> {
    await this.#file?.reload();
  }
}

/** Parses the users incrementally, because a file can have hundreds of thousands. */
function* listsIn(text: LinedText, path: string, mechanisms: readonly ScramMechanism[], logger: Logger): Steps<Lists> {
  const lines = new ScramLines(text);
  const lists = new Map(
    mechanisms.map((mechanism) => [
      mechanism,
      new ScramCredentials(mechanism, (userName) => lines.find(mechanism, userName)),
    ]),
  );
  const skippedLines = yield* readScramLines(text, path, (userName, credential, line) => {
    if (!lines.add(userName, credential, line)) return false;
    lists.get(credential.mechanism)?.add(credential);
    return true;
  });
  warnOfInvalidLines(logger, skippedWarning, path, skippedLines);
  return lists;
}

function sizeOf(lists: Lists): number {
  return [...lists.values()].reduce((sum, { size }) => sum + size, 0);
}

function listsOf(mechanisms: readonly ScramMechanism[], users: ScramUsers): Lists {
  return new Map(
    mechanisms.map((mechanism) => [mechanism, ScramCredentials.of(mechanism, users.get(mechanism) ?? new Map())]),
  );
}
