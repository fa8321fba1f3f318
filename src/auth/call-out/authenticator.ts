// The `http` authenticator, which delegates authentication to an external service.

import type { Clock, Logger, WatchedFile } from "../../base/mod.ts";
import { ReasonCode } from "../../protocol/mod.ts";
import type { AuthenticationCounters } from "../authentication-counters.ts";
import type { AuthenticationRequest, Authenticator, Verdict } from "../authenticator.ts";
import { BoundedWork, type WorkLimits } from "../bounded-work.ts";
import { fetchText, serverOf } from "../fetch-text.ts";
import { nobody } from "../authentication-result.ts";
import { readAnswer } from "./answer.ts";
import { type CacheLimits, VerdictCache } from "./verdict-cache.ts";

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
  readonly timeoutMilliseconds: number;
  readonly onFailure: OnFailure;
  readonly cache: CacheLimits;
  /** The field of a response that has the client's tenant. Default: responses set no tenant. */
  readonly tenantField?: string | null;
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
const onFailure: Readonly<Record<OnFailure, Verdict>> = {
  refuse: {
    kind: "refused",
    reasonCode: ReasonCode.serverUnavailable,
    reason: "no valid response from the HTTP authenticator",
  },
  next: { kind: "unknown" },
  allow: { kind: "accepted", ...nobody },
};

/**
 * Authenticates each CONNECT with a JSON POST request to an HTTP server. Responses are cached. Timeouts and invalid
 * responses are handled as configured, and are not cached.
 */
export class CallOutAuthenticator implements Authenticator {
  readonly #options: CallOutOptions;
  readonly #services: CallOutDependencies;
  readonly #work: BoundedWork;
  readonly #cache: VerdictCache;
  #failing = false;
  #hasWarnedOfTenant = false;
  #closed = false;

  constructor(options: CallOutOptions, services: CallOutDependencies) {
    this.#options = options;
    this.#services = services;
    this.#work = new BoundedWork(services.limits, services.counters);
    this.#cache = new VerdictCache(options.cache, services.clock);
  }

  authenticate(request: AuthenticationRequest): Verdict | Promise<Verdict> {
    if (this.#closed) return closed;
    const body = bodyOf(request);
    const key = this.#cache.keyOf(body);
    const cached = this.#cache.get(key);
    if (cached !== null) {
      this.#services.counters.callOutCached++;
      return cached;
    }
    const { userName, isWaiting } = request;
    const verdict = this.#work.run(async () => {
      return isWaiting?.() === false ? disconnected : this.#request(body, key, userName);
    });
    return verdict ?? busy;
  }

  async reload(): Promise<void> {
    await this.#services.bearer?.reload();
  }

  close(): void {
    this.#closed = true;
    this.#services.bearer?.close();
  }

  async #request(body: string, key: string, userName: string | null): Promise<Verdict> {
    const { clock, bearer } = this.#services;
    const { url, timeoutMilliseconds } = this.#options;
    const authorization = bearer === null ? {} : { authorization: `Bearer ${bearer.content}` };
    const headers = { "content-type": "application/json", accept: "application/json", ...authorization };
    const request = { url, method: "POST", headers, body, timeoutMilliseconds, bytesMax: responseBytesMax } as const;
    const response = await fetchText(request, clock);
    if (this.#closed) return closed;
    if (response.kind === "failed") return this.#fail(response.reason);
    if (response.status !== 200) return this.#fail(`status ${response.status}`);
    const verdict = readAnswer(response.text, userName, clock.wallTime(), {
      field: this.#options.tenantField ?? null,
      onIgnored: () => this.#warnOfTenant(),
    });
    if (verdict.kind === "failed") return this.#fail(verdict.reason);
    this.#failing = false;
    this.#cache.set(key, verdict);
    return verdict;
  }

  #warnOfTenant(): void {
    if (this.#hasWarnedOfTenant) return;
    this.#hasWarnedOfTenant = true;
    const message = "HTTP authenticator returns a tenant, which is ignored; set tenant_field to separate tenants";
    this.#services.logger.warn(message, { server: serverOf(this.#options.url) });
  }

  #fail(reason: string): Verdict {
    const { counters, logger } = this.#services;
    counters.callOutFailures++;
    // Logged once per outage.
    const server = serverOf(this.#options.url);
    if (!this.#failing) logger.error("authentication call-out failed", { server, reason });
    this.#failing = true;
    return onFailure[this.#options.onFailure];
  }
}

function bodyOf({ clientId, userName, password, peer, listener }: AuthenticationRequest): string {
  const { address, certificate, identity } = peer;
  return JSON.stringify({
    client_id: clientId,
    user_name: userName,
    ...passwordOf(password),
    address,
    listener,
    certificate: certificate && { common_name: certificate.commonName, subject: certificate.subject, name: identity },
  });
}

/** Sends the password as a string if it is valid UTF-8. */
function passwordOf(password: Uint8Array | null): Record<string, string | null> {
  if (password === null) return { password: null };
  const bytes = Buffer.from(password);
  const text = bytes.toString("utf8");
  return Buffer.from(text).equals(bytes) ? { password: text } : { password_base64: bytes.toString("base64") };
}
