import { networkOf } from "../../foundation/base/mod.ts";
import { Limit, type Statistics } from "../session/mod.ts";
import type { BanList } from "./ban-list.ts";
import { type Ban, type BanOptions, Bans } from "./bans.ts";
import { ClientMeters } from "./client-rates.ts";
import { TakeoverNotices } from "./takeover-notices.ts";
import { RateLimitRegistry } from "./rates.ts";
import { Overload, type OverloadGauges, type OverloadOptions } from "./overload.ts";

/** Admission settings that apply to all listeners. */
export interface AdmissionOptions {
  /** Failed logins, by address. */
  readonly logins: BanOptions;
  /** Repeated connections, by client identifier. */
  readonly flapping: BanOptions;
  readonly overload: OverloadOptions;
}

/** The cause of an automatic ban: failed logins from an address, or a flapping client. */
export type BanOf = "logins" | "flapping";

/** Reports events that count towards bans and rate limits to the other shards. */
export interface AdmissionReporter {
  /** A login from this network has failed. */
  failedLogin(network: string): void;
  /** This client has connected. */
  opened(clientId: string): void;
  /** This client has disconnected before repaying its own rate limits. */
  departed?(clientId: string, debts: string): void;
}

const sweepMilliseconds = 60_000;

/** Decides whether to serve an unauthenticated client, before any resources are spent on it. */
export class Admission {
  readonly overload: Overload;
  /** Bans set by operators; null if no ban file is configured. */
  kept: BanList | null = null;
  /** The tenants whose suspension is recorded beside the bans. */
  suspendedTenants: ReadonlySet<string> = new Set();
  readonly rates: RateLimitRegistry;
  readonly meters: ClientMeters;
  readonly takeovers: TakeoverNotices = new TakeoverNotices();
  readonly #reporter: AdmissionReporter;
  readonly #statistics: Statistics;
  readonly #logins: Bans | null;
  readonly #flapping: Bans | null;
  #nextSweep = 0;

  /** @param now monotonic milliseconds of this turn */
  constructor(
    options: AdmissionOptions,
    statistics: Statistics,
    { now, ...gauges }: OverloadGauges & { readonly now: () => number },
    reporter: AdmissionReporter,
  ) {
    this.#reporter = reporter;
    this.rates = new RateLimitRegistry(now);
    this.meters = new ClientMeters((clientId, debts) => reporter.departed?.(clientId, debts));
    this.overload = new Overload(options.overload, gauges);
    this.#statistics = statistics;
    this.#logins = options.logins.offencesMax === 0 ? null : new Bans(options.logins);
    this.#flapping = options.flapping.offencesMax === 0 ? null : new Bans(options.flapping);
  }

  /** Returns false while the broker is overloaded. */
  acceptsConnections(): boolean {
    const { memoryOver, loopLate } = this.overload;
    if (memoryOver) this.#statistics.reached(Limit.memory);
    else if (loopLate) this.#statistics.reached(Limit.eventLoop);
    return !memoryOver && !loopLate;
  }

  /** True if failed logins are counted, so that the other methods need an address. */
  get countsLogins(): boolean {
    return this.#logins !== null;
  }

  /** True if the address is banned for its failed logins. */
  isBanned(address: string, now: number): boolean {
    return this.#logins !== null && this.#logins.isBanned(networkOf(address), now);
  }

  /** Returns the remaining ban time of an address or client identifier in milliseconds; 0 if it is not banned. */
  banLeft(of: BanOf, name: string, now: number): number {
    return (of === "logins" ? this.#logins?.left(networkOf(name), now) : this.#flapping?.left(name, now)) ?? 0;
  }

  /** Records a failed login. Returns true if it triggers a ban of the address. */
  failedLogin(address: string, now: number): boolean {
    if (this.#logins === null) return false;
    const network = networkOf(address);
    this.#reporter.failedLogin(network);
    return this.#logins.offend(network, now);
  }

  /** A login from this network failed on another shard. */
  failedLoginOnOtherShards(network: string, now: number): void {
    this.#logins?.offend(network, now);
  }

  /** A client has connected to another shard. */
  openedOnOtherShards(clientId: string, now: number): void {
    this.#flapping?.offend(clientId, now);
  }

  /** Records an authenticated connection. Returns false if the client is banned for flapping. */
  mayOpen(clientId: string, now: number): boolean {
    if (this.#flapping === null) return true;
    if (!this.#flapping.isBanned(clientId, now)) {
      this.#reporter.opened(clientId);
      if (!this.#flapping.offend(clientId, now)) return true;
    }
    this.#statistics.reached(Limit.flapping);
    return false;
  }

  /** Reports all active bans, to synchronize a new shard. */
  reportBans(now: number, report: (of: BanOf, ban: Ban) => void): void {
    for (const ban of this.#logins?.banned(now) ?? []) report("logins", ban);
    for (const ban of this.#flapping?.banned(now) ?? []) report("flapping", ban);
  }

  /** Adopts an active ban from another shard. */
  bannedOnOtherShards(of: BanOf, ban: Ban, now: number): void {
    (of === "logins" ? this.#logins : this.#flapping)?.adopt(ban, now);
  }

  /** Ends a ban on this shard; false if there is none. */
  endBan(of: BanOf, name: string, now: number): boolean {
    return (of === "logins" ? this.#logins : this.#flapping)?.end(name, now) === true;
  }

  /** Called on every broker tick. `lateMilliseconds` is the event loop delay. */
  tick(now: number, lateMilliseconds: number): void {
    this.overload.update(lateMilliseconds);
    this.meters.sweep(now);
    this.takeovers.sweep(now);
    if (now < this.#nextSweep) return;
    this.#nextSweep = now + sweepMilliseconds;
    this.#logins?.sweep(now);
    this.#flapping?.sweep(now);
  }
}
