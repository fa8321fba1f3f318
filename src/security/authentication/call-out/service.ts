// Sends the requests of an HTTP authenticator, whatever their format is, and caches the decisions on topics.

import type { Agent } from "node:http";
import { keepAliveAgent } from "../../../foundation/async/mod.ts";
import { Semaphore, type WatchedFile } from "../../../foundation/base/mod.ts";
import type { CallOutConfig } from "../../../foundation/config/mod.ts";
import { readTls, SetupError, withSecrets } from "../../../foundation/outbound/mod.ts";
import { type Expiring, ExpiringCache } from "../external/expiring-cache.ts";
import { lookupFailed, type LookupDependencies, rightsEnd } from "../external/lookups.ts";
import { fetchText, serverOf, type TextAnswer } from "../fetch-text.ts";
import { Outage } from "../outage.ts";

const endpoints = ["url", "recheck_url", "acl_url", "superuser_url"] as const;
const responseBytesMax = 64 * 1024;

/** One request. */
export interface ServiceRequest {
  /** The key that has the URL. */
  readonly endpoint: (typeof endpoints)[number];
  /** Null: the request has no body. */
  readonly fields: Readonly<Record<string, unknown>> | null;
  /** These replace the configured values, after their placeholders are filled in. */
  readonly url?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A response whose status shows no outage. */
export type ServiceResponse = Extract<TextAnswer, { kind: "answer" }>;

/** An invalid response. The reason never quotes the response. */
export type Failure = Extract<TextAnswer, { kind: "failed" }>;

/** The decision of a service on a topic or a superuser. */
export interface Ruling {
  readonly kind: "allow" | "deny" | "ignore";
  /** True if the response has no verdict, so that a wrong token or URL may be its cause. */
  readonly isUnconfirmed?: boolean;
}

/** Dependencies of an {@link HttpService}. */
export interface ServiceDependencies extends LookupDependencies {
  /** The token for `Authorization: Bearer`; null: the header is omitted. */
  readonly bearer: WatchedFile<string> | null;
}

/** The connection to one service. */
export class HttpService {
  /** With the values of `${env:NAME}` and `${file:PATH}`. */
  readonly settings: CallOutConfig;
  readonly #services: ServiceDependencies;
  readonly #agents: Readonly<Record<string, Agent>>;
  readonly #requests: Semaphore;
  readonly #rulings: ExpiringCache<Ruling & Expiring>;
  /** The endpoints that are failing. */
  readonly #outages = new Map<string, Outage>();
  readonly #warnings = new Set<string>();
  #isClosed = false;

  /** @throws SetupError if a URL is invalid, or if a secret or a TLS file cannot be read */
  constructor(settings: CallOutConfig, services: ServiceDependencies) {
    this.settings = withSecrets(settings, { env: process.env, directory: process.cwd() });
    const { tls } = this.settings;
    for (const url of endpoints.map((endpoint) => this.settings[endpoint])) {
      if (url !== null && !URL.canParse(url)) throw new SetupError("a URL is invalid");
      if (tls !== null && url?.startsWith("http:") === true) throw new SetupError("tls: expected https URLs");
    }
    this.#agents = {
      "http:": keepAliveAgent("http:", {}),
      "https:": keepAliveAgent("https:", tls === null ? {} : readTls(tls)),
    };
    this.#services = services;
    this.#requests = new Semaphore(settings.max_concurrent);
    this.#rulings = new ExpiringCache(settings.max_cache_entries, services.clock);
  }

  /** Resolves to null if there is no valid response. */
  request<Result extends { readonly kind: string }>(
    request: ServiceRequest,
    read: (response: ServiceResponse) => Result | Failure,
  ): Promise<Result | null> {
    const { clock } = this.#services;
    const latestStart = clock.now() + this.settings.timeout_milliseconds;
    return this.#requests.run(async () => {
      if (this.#isClosed || clock.now() >= latestStart) return this.#fail(request, "too many pending requests");
      const response = await this.#send(request);
      if (isFailure(response)) return this.#fail(request, response.reason);
      if (isOutage(response.status)) return this.#fail(request, `status ${response.status}`);
      const result = read(response);
      if (isFailure(result)) return this.#fail(request, result.reason);
      this.#outages.get(request.endpoint)?.end();
      this.#outages.delete(request.endpoint);
      return result;
    });
  }

  cachedRuling(request: ServiceRequest): (Ruling & Expiring) | null {
    return this.#rulings.get(this.#rulings.keyOf(JSON.stringify(request)));
  }

  /** Like {@link request}, with the cache. */
  async ruling(
    request: ServiceRequest,
    read: (response: ServiceResponse) => Ruling | Failure,
  ): Promise<(Ruling & Expiring) | null> {
    const cached = this.cachedRuling(request);
    if (cached !== null) {
      this.#services.counters.callOutCached++;
      return cached;
    }
    const result = await this.request<Ruling>(request, read);
    if (result === null) return null;
    const ruling = { ...result, end: rightsEnd(this.#services.clock, this.settings.cache_seconds) };
    this.#rulings.set(this.#rulings.keyOf(JSON.stringify(request)), ruling);
    return ruling;
  }

  warnOnce(message: string): void {
    if (!this.#warnings.has(message)) this.#services.logger.warn(message, { server: serverOf(this.settings.url) });
    this.#warnings.add(message);
  }

  async reload(): Promise<void> {
    this.#rulings.clear();
    await this.#services.bearer?.reload();
  }

  close(): void {
    this.#isClosed = true;
    this.#services.bearer?.close();
    for (const agent of Object.values(this.#agents)) agent.destroy();
    for (const outage of this.#outages.values()) outage.end();
  }

  #send({ endpoint, fields, url = this.settings[endpoint] ?? "", headers }: ServiceRequest): Promise<TextAnswer> {
    const { format, params_mode, method, user_agent, timeout_milliseconds } = this.settings;
    const { bearer, clock } = this.#services;
    const isForm = params_mode === "form" && fields !== null;
    const request = {
      url,
      method: isForm ? "POST" : method,
      headers: {
        ...(fields !== null && { "content-type": isForm ? "application/x-www-form-urlencoded" : "application/json" }),
        ...(format !== "go_auth" && { accept: "application/json" }),
        "user-agent": user_agent,
        ...(bearer !== null && { authorization: `Bearer ${bearer.content}` }),
        ...(headers ?? this.settings.headers),
      },
      ...(fields !== null && { body: isForm ? formOf(fields) : JSON.stringify(fields) }),
      connection: { agent: this.#agents[url.startsWith("https:") ? "https:" : "http:"] },
      timeoutMilliseconds: timeout_milliseconds,
      bytesMax: responseBytesMax,
    };
    return fetchText(request, clock);
  }

  #fail({ endpoint }: ServiceRequest, reason: string): null {
    if (this.#isClosed) return null;
    const { counters, logger } = this.#services;
    counters.callOutFailures++;
    // Logged once per outage.
    if (!this.#outages.has(endpoint)) {
      const fields = { server: serverOf(this.settings[endpoint] ?? ""), reason };
      // Operators alert on either message.
      if (this.settings.format === "go_auth") logger.error(lookupFailed, { authenticator: "go_auth_http", ...fields });
      else logger.error("authentication call-out failed", fields);
    }
    const outage = this.#outages.get(endpoint) ?? new Outage("failingServices", this.#services);
    this.#outages.set(endpoint, outage);
    outage.extend();
    return null;
  }
}

/** Encodes fields as a form or a query string. */
export function formOf(fields: Readonly<Record<string, unknown>>): string {
  return new URLSearchParams(
    Object.entries(fields).map(([name, value]): [string, string] => [name, String(value)]),
  ).toString();
}

function isOutage(status: number): boolean {
  return status >= 500 || status === 408 || status === 429 || (status >= 300 && status < 400);
}

function isFailure(result: { readonly kind: string }): result is Failure {
  return result.kind === "failed";
}
