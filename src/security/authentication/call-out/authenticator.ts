// The `http` authenticator, which delegates authentication to an external service.

import { isDeepStrictEqual } from "node:util";

import type { Clock, Logger, WatchedFile } from "../../../foundation/base/mod.ts";
import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { AuthenticationCounters } from "../authentication-counters.ts";
import type { AuthenticationRequest, Authenticator, Refused, Verdict } from "../authenticator.ts";
import type { Principal } from "../authorizer.ts";
import { BoundedWork, type WorkLimits } from "../bounded-work.ts";
import { Credential, type Recheck, rechecks, revoked } from "../credential.ts";
import { type Expiring, ExpiringCache } from "../external/expiring-cache.ts";
import { fetchText, serverOf } from "../fetch-text.ts";
import { nobody } from "../authentication-result.ts";
import { Outage } from "../outage.ts";
import { readAnswer } from "./answer.ts";

/** The action if the HTTP authenticator returns no valid response. */
export type OnFailure =
  /** Refused with 0x88 Server unavailable: fails closed. */
  | "refuse"
  /** Try the next authenticator. */
  | "next"
  /** Accept without a user name: fails open. */
  | "allow";

/** Options of a {@link CallOutAuthenticator}. */
export interface CallOutOptions {
  readonly url: string;
  /** The URL that decides on connected clients. Default: they are not checked again. */
  readonly recheck_url?: string | null;
  readonly timeout_milliseconds: number;
  readonly on_failure: OnFailure;
  /** Time to live and size of the cache of verdicts. */
  readonly cache_seconds: number;
  readonly max_cache_entries: number;
  /** The field of a response that has the client's tenant. Default: responses set no tenant. */
  readonly tenant_field?: string | null;
}

/** Dependencies of a {@link CallOutAuthenticator}. */
export interface CallOutDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: WorkLimits;
  readonly counters: AuthenticationCounters;
  /** The token for `Authorization: Bearer`; null: the header is omitted. */
  readonly bearer: WatchedFile<string> | null;
}

const responseBytesMax = 64 * 1024;

const closed: Verdict = { kind: "refused", reasonCode: ReasonCode.serverUnavailable, reason: "the broker is stopping" };
const disconnected: Verdict = {
  kind: "refused",
  reasonCode: ReasonCode.serverUnavailable,
  reason: "the client has disconnected",
};
const busy: Verdict = {
  kind: "refused",
  reasonCode: ReasonCode.serverBusy,
  reason: "too many clients are waiting for the HTTP authenticator",
};
const unavailable: Refused = {
  kind: "refused",
  reasonCode: ReasonCode.serverUnavailable,
  reason: "no valid response from the HTTP authenticator",
};
const onFailure: Readonly<Record<OnFailure, Verdict>> = {
  refuse: unavailable,
  next: { kind: "unknown", outage: unavailable },
  allow: { kind: "accepted", ...nobody },
};

/**
 * Authenticates each CONNECT with a JSON POST request to an HTTP server. Responses are cached. Timeouts and invalid
 * responses are handled as configured, and are not cached.
 */
export class CallOutAuthenticator implements Authenticator {
  readonly rulesFrom = "login";
  readonly #options: CallOutOptions;
  readonly #services: CallOutDependencies;
  readonly #work: BoundedWork;
  readonly #cache: ExpiringCache<Expiring & { readonly verdict: Verdict }>;
  readonly #credential = new Credential(this, null);
  /** The URLs that are failing. */
  readonly #outages = new Map<string, Outage>();
  #hasWarnedOfTenant = false;
  #closed = false;

  constructor(options: CallOutOptions, services: CallOutDependencies) {
    this.#options = options;
    this.#services = services;
    this.#work = new BoundedWork(services.limits, services.counters);
    this.#cache = new ExpiringCache(options.cache_seconds === 0 ? 0 : options.max_cache_entries, services.clock);
  }

  authenticate(request: AuthenticationRequest): Verdict | Promise<Verdict> {
    if (this.#closed) return closed;
    const body = bodyOf(request);
    // The server may base its decision on any field, so the key covers the whole request.
    const key = this.#cache.keyOf(body);
    const cached = this.#cache.get(key)?.verdict;
    const hasExpired = cached?.kind === "accepted" && (cached.expiresAt ?? Infinity) <= this.#services.clock.wallTime();
    if (cached !== undefined && !hasExpired) {
      this.#services.counters.callOutCached++;
      return cached;
    }
    const { userName, isWaiting } = request;
    const verdict = this.#work.run(async () => {
      return isWaiting?.() === false ? disconnected : this.#request(body, key, userName);
    });
    return verdict ?? busy;
  }

  get canLookUp(): boolean {
    return typeof this.#options.recheck_url === "string";
  }

  /** The groups, rules and limits in an allow response replace the client's. Omitted fields stay as they are. */
  async lookUp(client: Principal): Promise<Recheck> {
    const { identity, tenant = null } = client;
    const body = JSON.stringify({ ...fieldsOf({ ...client, userName: identity.userName }), tenant });
    const verdict = await this.#ask(this.#options.recheck_url ?? "", body, identity.userName, null);
    if (verdict === null) return rechecks.unavailable;
    if (verdict.kind !== "accepted") {
      // Otherwise the client could reconnect from the cache, whose keys do not reveal the user.
      this.#cache.clear();
      return revoked("the HTTP authenticator no longer accepts the client");
    }
    // The name and the expiry of the login stay: a recheck does not prove the password again.
    const { groups, acl, limits } = verdict;
    const renewed = { ...identity, ...(groups && { groups }), ...(acl && { acl }), ...(limits && { limits }) };
    if (isDeepStrictEqual(renewed, identity)) return rechecks.valid;
    this.#cache.clear();
    return { kind: "changed", identity: renewed };
  }

  async reload(): Promise<void> {
    this.#cache.clear();
    await this.#services.bearer?.reload();
  }

  close(): void {
    this.#closed = true;
    this.#services.bearer?.close();
    for (const outage of this.#outages.values()) outage.end();
  }

  async #request(body: string, key: string, userName: string | null): Promise<Verdict> {
    const answer = await this.#ask(this.#options.url, body, userName, this.#options.tenant_field ?? null);
    if (answer === null) return this.#closed ? closed : onFailure[this.#options.on_failure];
    const verdict = answer.kind === "accepted" ? { ...answer, credential: this.#credential } : answer;
    this.#cache.set(key, { verdict, end: this.#services.clock.now() + this.#options.cache_seconds * 1000 });
    return verdict;
  }

  /** Resolves to null if there is no valid response. */
  async #ask(url: string, body: string, userName: string | null, tenantField: string | null): Promise<Verdict | null> {
    const { clock, bearer } = this.#services;
    const { timeout_milliseconds: timeoutMilliseconds } = this.#options;
    const authorization = bearer === null ? {} : { authorization: `Bearer ${bearer.content}` };
    const headers = { "content-type": "application/json", accept: "application/json", ...authorization };
    const request = { url, method: "POST", headers, body, timeoutMilliseconds, bytesMax: responseBytesMax } as const;
    const response = await fetchText(request, clock);
    if (this.#closed) return null;
    if (response.kind === "failed") return this.#fail(url, response.reason);
    if (response.status !== 200) return this.#fail(url, `status ${response.status}`);
    const verdict = readAnswer(response.text, userName, clock.wallTime(), {
      field: tenantField,
      onIgnored: () => this.#warnOfTenant(),
    });
    if (verdict.kind === "failed") return this.#fail(url, verdict.reason);
    this.#outages.get(url)?.end();
    this.#outages.delete(url);
    return verdict;
  }

  #warnOfTenant(): void {
    if (this.#hasWarnedOfTenant || typeof this.#options.tenant_field === "string") return;
    this.#hasWarnedOfTenant = true;
    const message = "HTTP authenticator returns a tenant, which is ignored; set tenant_field to separate tenants";
    this.#services.logger.warn(message, { server: serverOf(this.#options.url) });
  }

  #fail(url: string, reason: string): null {
    const { counters, logger } = this.#services;
    counters.callOutFailures++;
    // Logged once per outage.
    if (!this.#outages.has(url)) logger.error("authentication call-out failed", { server: serverOf(url), reason });
    const outage = this.#outages.get(url) ?? new Outage("failingServices", this.#services);
    this.#outages.set(url, outage);
    outage.extend();
    return null;
  }
}

function bodyOf(request: AuthenticationRequest): string {
  return JSON.stringify(fieldsOf(request, passwordOf(request.password)));
}

function fieldsOf(
  { clientId, userName, peer, listener }: Omit<AuthenticationRequest, "password">,
  password: object = {},
): object {
  const { address, certificate, identity } = peer;
  return {
    client_id: clientId,
    user_name: userName,
    ...password,
    address,
    listener,
    certificate: certificate && { common_name: certificate.commonName, subject: certificate.subject, name: identity },
  };
}

/** Sends the password as a string if it is valid UTF-8. */
function passwordOf(password: Uint8Array | null): Record<string, string | null> {
  if (password === null) return { password: null };
  const bytes = Buffer.from(password);
  const text = bytes.toString("utf8");
  return Buffer.from(text).equals(bytes) ? { password: text } : { password_base64: bytes.toString("base64") };
}
