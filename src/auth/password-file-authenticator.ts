// The `password_file` authenticator. Hashes run in worker threads, and verified passwords are cached.

import { createHash } from "node:crypto";
import {
  type Clock,
  finishInSlices,
  loadTextBytes,
  type Logger,
  warnOfInvalidLines,
  WatchedFile,
} from "../base/mod.ts";
import { ReasonCode } from "../protocol/mod.ts";
import type { AuthenticationRequest, Authenticator, Verdict } from "./authenticator.ts";
import type { AuthenticationCounters } from "./authentication-counters.ts";
import { BoundedWork, type WorkLimits } from "./bounded-work.ts";
import { HashThreads } from "./hash-threads.ts";
import { passwordFileOptions } from "./password-file.ts";
import { PasswordSet } from "./password-set.ts";
import { parsePasswords, type PasswordFormat } from "./password-text.ts";
import { VerifiedPasswords } from "./verified-passwords.ts";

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
  /** Called with the user names after each load. Names can repeat. */
  readonly onRead?: (names: Iterable<string>) => void;
}

const warning = "password file contains weak hashes; set these passwords again with a stronger hash";
const skippedWarning = "password file: users whose names are not UTF-8 cannot log in; save the file as UTF-8";
const refusedPassword = refusal("the password is wrong");
const refusedUser = refusal("there is no such user");
const refusedClosed = refusal("the broker is stopping");
const refusedDisconnected = refusal("the client has disconnected");
const unknown: Verdict = { kind: "unknown" };
const refusedBusy: Verdict = {
  kind: "refused",
  reasonCode: ReasonCode.serverBusy,
  reason: "too many pending password checks",
};

function refusal(reason: string): Verdict {
  return { kind: "refused", reasonCode: ReasonCode.badUserNameOrPassword, reason };
}

/**
 * Authenticates clients against a password file. The file is polled every second; an unreadable or invalid file is
 * reported and the previous users stay in effect. Refuses with 0x86 Bad User Name or Password, or with 0x89 Server busy
 * if the hash queue is full.
 */
export class PasswordFileAuthenticator implements Authenticator {
  readonly #file: WatchedFile<PasswordSet>;
  readonly #work: BoundedWork;
  readonly #threads: HashThreads;
  readonly #verified: VerifiedPasswords;
  #closed = false;

  private constructor(file: WatchedFile<PasswordSet>, verified: VerifiedPasswords, services: PasswordFileDependencies) {
    this.#file = file;
    this.#verified = verified;
    this.#work = new BoundedWork(services.limits, services.counters);
    this.#threads = new HashThreads(services.clock);
  }

  /**
   * Reads the file.
   *
   * @throws AkasaError `file_missing`, `file_unreadable`, or `file_malformed` with the number of the bad line.
   */
  static async open(path: string, services: PasswordFileDependencies): Promise<PasswordFileAuthenticator> {
    const verified = new VerifiedPasswords();
    const options = {
      path,
      name: "password file",
      read: async () => {
        const text = await loadTextBytes(path, passwordFileOptions);
        const users = await finishInSlices(parsePasswords(text, path, services.format));
        warnOfInvalidLines(services.logger, skippedWarning, path, users.skippedLines);
        await finishInSlices(verified.keep(users));
        services.onRead?.(users.names());
        return new PasswordSet(users);
      },
      fields: ({ users }: PasswordSet) => ({ users: users.size }),
      stays: "the previous users",
    };
    const file = await WatchedFile.open(options, services);
    const users = file.content.users.quicklyGuessed;
    if (users > 0) services.logger.warn(warning, { file: path, users });
    return new PasswordFileAuthenticator(file, verified, services);
  }

  authenticate(request: AuthenticationRequest): Verdict | Promise<Verdict> {
    const { userName, password } = request;
    if (this.#closed) return refusedClosed;
    if (userName === null || password === null) return unknown;
    const { entry, real } = this.#file.content.candidate(userName);
    const accepted: Verdict = {
      kind: "accepted",
      userName,
      ...(entry.tenant === undefined ? {} : { tenant: entry.tenant }),
    };
    const user = { userName, entry };
    if (this.#verified.has(user, password)) return accepted;
    // The transport reuses the buffer before the queued task runs.
    const copy = Buffer.from(password);
    const check = (): Verdict | Promise<Verdict> => {
      const verdict = this.#work.run(async () => {
        if (request.isWaiting?.() === false) return refusedDisconnected;
        const isValid = !this.#closed && (await this.#threads.matches(copy, entry)) && real;
        if (isValid) this.#verified.add(user, copy);
        if (isValid) return accepted;
        return real ? refusedPassword : refusedUser;
      });
      return verdict ?? refusedBusy;
    };
    return real ? check() : { kind: "unknown", decoy: check };
  }

  /** Returns a fingerprint that changes with the user's password or tenant; null for an unknown user. */
  markOf(userName: string): string | null {
    const entry = this.#file.content.users.get(userName);
    if (entry === null) return null;
    return createHash("sha256")
      .update(entry.salt)
      .update(entry.hash)
      .update(entry.tenant ?? "")
      .digest("hex");
  }

  close(): void {
    this.#closed = true;
    this.#file.close();
    this.#threads.close();
  }

  /** Checks the file immediately, and reloads it if it has changed. */
  reload(): Promise<void> {
    return this.#file.reload();
  }
}
