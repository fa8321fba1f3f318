import { createHmac, randomBytes } from "node:crypto";

import { type Clock, networkOf, type Steps } from "../../../foundation/base/mod.ts";
import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { AuthenticationCounters } from "../authentication-counters.ts";
import type { AuthenticationRequest, Refused, Verdict } from "../authenticator.ts";
import type { WorkLimits } from "../bounded-work.ts";
import { matchesNow } from "../password-hash.ts";
import { FairQueue } from "./fair-queue.ts";
import { isInstant, nominalMilliseconds, type StoredHash } from "./hash-cost.ts";
import { HashThreads } from "./hash-threads.ts";

/** A password to check against a stored hash. */
export interface PasswordAttempt {
  readonly request: Pick<AuthenticationRequest, "peer" | "isWaiting">;
  readonly userName: string;
  readonly password: Uint8Array;
  readonly stored: StoredHash;
}

/** Dependencies of {@link PasswordChecks}. */
export interface PasswordChecksDependencies {
  readonly clock: Clock;
  readonly limits: WorkLimits;
  readonly counters: AuthenticationCounters;
  /** Maximum number of users whose verified password is remembered. */
  readonly verifiedMax: number;
}

type Outcome = "match" | "mismatch" | "busy" | "abandoned";

/** A queued or running check, and the clients that sent the same user name and password. */
interface SharedCheck {
  readonly requests: PasswordAttempt["request"][];
  readonly outcome: Promise<Outcome>;
}

/** Checks up to this cost have their own queue and thread, so that they never wait behind slow checks. */
const quickMillisecondsMax = 2;

const refusals: Readonly<Record<Exclude<Outcome, "match">, Refused>> = {
  mismatch: { kind: "refused", reasonCode: ReasonCode.badUserNameOrPassword, reason: "the password is wrong" },
  busy: { kind: "refused", reasonCode: ReasonCode.serverBusy, reason: "too many pending password checks" },
  abandoned: {
    kind: "refused",
    reasonCode: ReasonCode.serverUnavailable,
    reason: "the client has disconnected",
  },
};

/**
 * Checks passwords for one authenticator. Fast hashes are checked synchronously. Slow hashes are queued fairly and run
 * in threads.
 *
 * A verified password is remembered even if its client has disconnected, so a retry or a reconnect costs no further
 * check. Only a keyed digest of the password and the stored hash is kept. Wrong passwords are never remembered, so
 * guessing stays expensive.
 */
export class PasswordChecks {
  readonly #services: PasswordChecksDependencies;
  readonly #threads: HashThreads;
  readonly #slow: FairQueue;
  readonly #quick: FairQueue;
  readonly #key: Buffer = randomBytes(32);
  /** Digests by user name, oldest first. */
  readonly #verified = new Map<string, string>();
  /** By digest. */
  readonly #pending = new Map<string, SharedCheck>();
  #closed = false;

  constructor(services: PasswordChecksDependencies) {
    this.#services = services;
    this.#threads = new HashThreads(services.clock);
    this.#slow = new FairQueue(services.limits);
    this.#quick = new FairQueue({ concurrentMax: 1, waitingMax: services.limits.waitingMax });
  }

  /** True if the password matches, and finding that out needs no slow check. */
  isKnownToMatch(attempt: PasswordAttempt): boolean {
    const { userName, password, stored } = attempt;
    return isInstant(stored) ? matchesNow(password, stored) : this.#verified.get(userName) === this.#digest(attempt);
  }

  /** Returns `onMatch` or a refusal. The password's bytes are needed only during the call. */
  check(
    attempt: PasswordAttempt,
    onMatch: Verdict,
    onMismatch: Refused = refusals.mismatch,
  ): Verdict | Promise<Verdict> {
    if (this.#closed) return refusals.abandoned;
    if (this.isKnownToMatch(attempt)) return onMatch;
    if (isInstant(attempt.stored)) return onMismatch;
    return this.#join(attempt).then((outcome) => {
      if (outcome === "busy") this.#services.counters.busy++;
      if (outcome === "match") return onMatch;
      return outcome === "mismatch" ? onMismatch : refusals[outcome];
    });
  }

  /** Forgets the verified passwords of users that no longer exist. */
  *keepUsers(exists: (userName: string) => boolean): Steps<void> {
    for (const userName of this.#verified.keys()) {
      yield;
      if (!exists(userName)) this.#verified.delete(userName);
    }
  }

  /** Refuses all pending checks. */
  close(): void {
    this.#closed = true;
    this.#slow.clear();
    this.#quick.clear();
    this.#threads.close();
  }

  #join(attempt: PasswordAttempt): Promise<Outcome> {
    const { request, userName, stored } = attempt;
    const digest = this.#digest(attempt);
    const earlier = this.#pending.get(digest);
    if (earlier !== undefined) {
      // Release the connections of earlier retries. The search stops at the first client that still waits.
      const first = earlier.requests.findIndex(isWaiting);
      earlier.requests.splice(0, first < 0 ? Infinity : first);
      earlier.requests.push(request);
      return earlier.outcome;
    }
    const { promise: outcome, resolve, reject } = Promise.withResolvers<Outcome>();
    const shared: SharedCheck = { requests: [request], outcome };
    // The transport reuses the buffer before the queued task runs.
    const password = Buffer.from(attempt.password);
    this.#pending.set(digest, shared);
    this.#services.counters.waiting++;
    (nominalMilliseconds(stored) <= quickMillisecondsMax ? this.#quick : this.#slow).add({
      network: networkOf(request.peer.address),
      userName,
      isWanted: () => shared.requests.some(isWaiting),
      run: async () => {
        try {
          const isMatch = await this.#threads.matches(password, stored);
          if (isMatch) this.#remember(userName, digest);
          if (this.#closed) resolve("abandoned");
          else resolve(isMatch ? "match" : "mismatch");
        } catch (error) {
          reject(error);
        }
        this.#finish(digest);
      },
      drop: (reason) => {
        this.#finish(digest);
        resolve(reason);
      },
    });
    return outcome;
  }

  #finish(digest: string): void {
    this.#pending.delete(digest);
    this.#services.counters.waiting--;
  }

  #remember(userName: string, digest: string): void {
    this.#verified.delete(userName);
    for (const oldest of this.#verified.keys()) {
      if (this.#verified.size < this.#services.verifiedMax) break;
      this.#verified.delete(oldest);
    }
    this.#verified.set(userName, digest);
  }

  /** The key is secret, so comparing digests needs no constant time. */
  #digest({ userName, password, stored: { hashing, salt, hash } }: PasswordAttempt): string {
    const identity = JSON.stringify([userName, hashing, salt.toString("base64"), hash.toString("base64")]);
    return createHmac("sha256", this.#key).update(identity).update(password).digest("base64");
  }
}

function isWaiting(request: PasswordAttempt["request"]): boolean {
  return request.isWaiting?.() !== false;
}
