import { AkasaError, type Clock, type Logger } from "../../../foundation/base/mod.ts";
import { SetupError } from "../../../foundation/outbound/mod.ts";
import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { AuthenticationCounters } from "../authentication-counters.ts";
import type { Refused } from "../authenticator.ts";
import { Outage } from "../outage.ts";

/** The log message at the start of an outage. */
export const lookupFailed = "user lookup failed; refusing the requests that depend on it";

/** Dependencies of the authenticators that look up users and access rights. */
export interface LookupDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly counters: AuthenticationCounters;
}

/** The verdict if a lookup fails. */
export const refusedUnavailable: Refused = {
  kind: "refused",
  reasonCode: ReasonCode.serverUnavailable,
  reason: "the user could not be looked up",
};

/** Returns when access rights that were just looked up expire. They last long enough to be used. */
export function rightsEnd(clock: Clock, cacheSeconds: number): number {
  return clock.now() + Math.max(1, cacheSeconds) * 1000;
}

/** Converts a SetupError into the error that prevents startup. Returns other errors unchanged. */
export function startupError(kind: string, error: unknown): unknown {
  if (!(error instanceof SetupError)) return error;
  return new AkasaError("config_invalid", `authenticator ${kind}: ${error.message}`, { cause: error });
}

const logIntervalMilliseconds = 10_000;

/** Counts failed lookups, and logs at most one every ten seconds. */
export class LookupFailures {
  readonly #kind: string;
  readonly #services: LookupDependencies;
  readonly #outage: Outage;
  #loggedAt = -Infinity;

  /** @param kind the kind of the authenticator */
  constructor(kind: string, services: LookupDependencies) {
    this.#kind = kind;
    this.#services = services;
    this.#outage = new Outage("failingDatabases", services);
  }

  /** Call after a successful lookup, and when the authenticator is closed. */
  end(): void {
    this.#outage.end();
  }

  /** @param reason must not contain a secret */
  add(reason: string): void {
    const { clock, logger, counters } = this.#services;
    counters.callOutFailures++;
    this.#outage.extend();
    if (clock.now() - this.#loggedAt < logIntervalMilliseconds) return;
    this.#loggedAt = clock.now();
    logger.error(lookupFailed, { authenticator: this.#kind, reason });
  }
}
