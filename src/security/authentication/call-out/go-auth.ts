// The `go_auth_http` authenticator, which speaks the protocol of the HTTP backend of mosquitto-go-auth.

import { isUtf8 } from "node:buffer";
import type { Agent } from "node:http";

import { Semaphore } from "../../../foundation/base/mod.ts";
import type { AuthenticatorConfig } from "../../../foundation/config/mod.ts";
import { readTls, SetupError, withSecrets } from "../../../foundation/outbound/mod.ts";
import { keepAliveAgent } from "../../../foundation/async/mod.ts";
import type { AclAction } from "../authentication-result.ts";
import type { AuthenticationRequest, Authenticator, Verdict } from "../authenticator.ts";
import type { Principal } from "../authorizer.ts";
import { Credential, type Recheck, rechecks, revoked } from "../credential.ts";
import { ExpiringCache } from "../external/expiring-cache.ts";
import { accessNumbers, ClientAccess, type RightsAnswer } from "../external/external-permissions.ts";
import {
  type LookupDependencies,
  LookupFailures,
  refusedUnavailable,
  rightsEnd,
  startupError,
} from "../external/lookups.ts";
import { fetchText, serverOf, type TextAnswer } from "../fetch-text.ts";
import { isRecord } from "../grants.ts";

/** The keys of the authenticator. */
export type GoAuthSettings = NonNullable<AuthenticatorConfig["go_auth_http"]>;

/** Dependencies of a {@link GoAuthHttpAuthenticator}. */
export type GoAuthDependencies = LookupDependencies;

interface Question {
  readonly url: string;
  readonly parameters: Readonly<Record<string, string | number>>;
}

interface Client {
  readonly username: string;
  readonly clientid: string;
}

const unknown: Verdict = { kind: "unknown" };
const responseBytesMax = 64 * 1024;

/**
 * Sends each login, and each topic that a client uses, to an HTTP service. The protocol does not distinguish an unknown
 * user from a wrong password, so the next authenticator is tried after both.
 */
export class GoAuthHttpAuthenticator implements Authenticator {
  readonly #settings: GoAuthSettings;
  readonly #services: GoAuthDependencies;
  readonly #agents: Readonly<Record<string, Agent>>;
  readonly #requests: Semaphore;
  readonly #failures: LookupFailures;
  readonly #answers: ExpiringCache<RightsAnswer>;
  #closed = false;

  /** @throws AkasaError `config_invalid` if a secret or a TLS file cannot be read */
  constructor(settings: GoAuthSettings, services: GoAuthDependencies) {
    try {
      this.#settings = withSecrets(settings, { env: process.env, directory: process.cwd() });
      const { user_url, superuser_url, acl_url, recheck_url, tls } = this.#settings;
      for (const url of [user_url, superuser_url, acl_url, recheck_url]) {
        if (url !== null && !URL.canParse(url)) throw new SetupError("a URL is invalid");
        if (tls !== null && url?.startsWith("http:") === true) throw new SetupError("tls: expected https URLs");
      }
      const secure = keepAliveAgent("https:", tls === null ? {} : readTls(tls));
      this.#agents = { "http:": keepAliveAgent("http:", {}), "https:": secure };
    } catch (error) {
      throw startupError("go_auth_http", error);
    }
    this.#services = services;
    this.#requests = new Semaphore(settings.max_concurrent);
    this.#failures = new LookupFailures("go_auth_http", services);
    this.#answers = new ExpiringCache(settings.max_cache_entries, services.clock);
  }

  authenticate(request: AuthenticationRequest): Verdict | Promise<Verdict> {
    const { userName, password, clientId } = request;
    if (userName === null || password === null || !isUtf8(password)) return unknown;
    return this.#logIn({ username: userName, clientid: clientId }, Buffer.from(password).toString(), request);
  }

  /** The protocol cannot show whether a user exists, so every user is assumed to. */
  assume({ userName, clientId }: AuthenticationRequest): Verdict | Promise<Verdict> {
    return userName === null ? unknown : this.#accept({ username: userName, clientid: clientId }, null);
  }

  get rulesFrom(): "lookup" | undefined {
    return (this.#settings.acl_url ?? this.#settings.superuser_url) === null ? undefined : "lookup";
  }

  get canLookUp(): boolean {
    return this.#settings.recheck_url !== null;
  }

  /** @param loginKey the cache key of the client's login */
  async lookUp({ clientId, identity }: Principal, loginKey: string | null): Promise<Recheck> {
    const client = { username: identity.userName ?? "", clientid: clientId };
    const question = { url: this.#settings.recheck_url ?? "", parameters: client };
    const answer = await this.#ask(question);
    // The next round must ask again.
    this.#answers.delete(this.#keyOf(question));
    if (answer === null) return rechecks.unavailable;
    if (answer.isAllowed) return rechecks.valid;
    // Otherwise the client could reconnect from the cache.
    this.#answers.delete(loginKey ?? "");
    return revoked("the HTTP authenticator no longer accepts the client");
  }

  async reload(): Promise<void> {
    this.#answers.clear();
  }

  close(): void {
    this.#closed = true;
    for (const agent of Object.values(this.#agents)) agent.destroy();
    this.#failures.end();
  }

  async #logIn(client: Client, password: string, { isWaiting }: AuthenticationRequest): Promise<Verdict> {
    const { user_url, cache_seconds } = this.#settings;
    const { counters } = this.#services;
    const question = { url: user_url, parameters: { ...client, password } };
    counters.waiting++;
    const login = await this.#ask(question, isWaiting);
    counters.waiting--;
    if (login?.isAllowed !== true || cache_seconds === 0) this.#answers.delete(this.#keyOf(question));
    if (login === null) return refusedUnavailable;
    return login.isAllowed ? this.#accept(client, this.canLookUp ? this.#keyOf(question) : null) : unknown;
  }

  /** Adds the access rights. Takes no password, so that the result cannot keep it. */
  async #accept(client: Client, loginKey: string | null): Promise<Verdict> {
    const { superuser_url, acl_url } = this.#settings;
    const { clock } = this.#services;
    const accepted = {
      kind: "accepted",
      userName: client.username,
      credential: new Credential(this, loginKey),
    } as const;
    if (acl_url === null) {
      if (superuser_url === null) return accepted;
      const superuser = await this.#ask({ url: superuser_url, parameters: { username: client.username } });
      if (superuser === null) return refusedUnavailable;
      if (!superuser.isAllowed) return accepted;
    }
    const source = {
      cached: (action: AclAction, topic: string) => this.#cachedRight(this.#questionsFor(client, action, topic)),
      lookUp: (action: AclAction, topic: string) => this.#lookUpRight(this.#questionsFor(client, action, topic)),
    };
    return { ...accepted, externalAccess: new ClientAccess(source, clock) };
  }

  /** The approval of any of these questions allows the action. */
  #questionsFor(client: Client, action: AclAction, topic: string): readonly Question[] {
    const { superuser_url, acl_url } = this.#settings;
    return [
      ...(superuser_url === null ? [] : [{ url: superuser_url, parameters: { username: client.username } }]),
      ...(acl_url === null ? [] : [{ url: acl_url, parameters: { ...client, topic, acc: accessNumbers[action] } }]),
    ];
  }

  #cachedRight(questions: readonly Question[]): RightsAnswer | null {
    let answer: RightsAnswer | null = null;
    for (const question of questions) {
      answer = this.#answers.get(this.#keyOf(question));
      if (answer?.isAllowed !== false) break;
    }
    return answer;
  }

  async #lookUpRight(questions: readonly Question[]): Promise<RightsAnswer | null> {
    let answer: RightsAnswer | null = null;
    let hasFailed = false;
    for (const question of questions) {
      answer = await this.#ask(question);
      if (answer?.isAllowed === true) return answer;
      hasFailed ||= answer === null;
    }
    return hasFailed ? null : answer;
  }

  #keyOf(question: Question): string {
    return this.#answers.keyOf(JSON.stringify(question));
  }

  /** Resolves to null if there is no valid response. */
  async #ask(question: Question, isWaiting?: () => boolean): Promise<RightsAnswer | null> {
    const { clock, counters } = this.#services;
    const key = this.#keyOf(question);
    const cached = this.#answers.get(key);
    if (cached !== null) {
      counters.callOutCached++;
      return cached;
    }
    const latestStart = clock.now() + this.#settings.timeout_milliseconds;
    return this.#requests.run(async () => {
      if (this.#closed || isWaiting?.() === false) return null;
      const result =
        clock.now() >= latestStart ? "too many pending requests" : this.#approvalIn(await this.#send(question));
      if (typeof result === "string") {
        this.#fail(question, result);
        return null;
      }
      this.#failures.end();
      const answer = { isAllowed: result, end: rightsEnd(clock, this.#settings.cache_seconds) };
      this.#answers.set(key, answer);
      return answer;
    });
  }

  #fail({ url }: Question, reason: string): void {
    if (!this.#closed) this.#failures.add(`${serverOf(url)}: ${reason}`);
  }

  #send({ url, parameters }: Question): Promise<TextAnswer> {
    const { params_mode, method, user_agent, timeout_milliseconds } = this.#settings;
    const isForm = params_mode === "form";
    const fields = Object.entries(parameters).map(([name, value]): [string, string] => [name, String(value)]);
    const type = isForm ? "application/x-www-form-urlencoded" : "application/json";
    const request = {
      url,
      method: isForm ? "POST" : method,
      headers: { "content-type": type, "user-agent": user_agent },
      body: isForm ? new URLSearchParams(fields).toString() : JSON.stringify(parameters),
      connection: { agent: this.#agents[new URL(url).protocol] },
      timeoutMilliseconds: timeout_milliseconds,
      bytesMax: responseBytesMax,
    };
    return fetchText(request, this.#services.clock);
  }

  /** Returns the decision in a response, or the reason why the response is invalid. */
  #approvalIn(response: TextAnswer): boolean | string {
    if (response.kind === "failed") return response.reason;
    const { status, text } = response;
    if (status >= 500 || status === 408 || status === 429 || (status >= 300 && status < 400)) return `status ${status}`;
    if (status >= 400) return false;
    if (this.#settings.response_mode === "status") return !statesDenial(text);
    if (this.#settings.response_mode === "text") return text === "ok";
    try {
      const body: unknown = JSON.parse(text);
      // Go matches the names of JSON members in any case, and services written in Go often send `Ok`.
      return isRecord(body) && Object.entries(body).findLast(([name]) => name.toLowerCase() === "ok")?.[1] === true;
    } catch {
      // The parser's error would quote the response.
      return "a response that is not JSON";
    }
  }
}

/** The denials that services for EMQX, RabbitMQ and VerneMQ send with status 200. */
const denialWord = /^(?:deny\w*|denied|ignore|next|false)$/i;
const decisionMember = /^(?:result|ok|allow|allowed)$/i;

/** True if a body contradicts its 2xx status, as with a service for another broker or another `response_mode`. */
function statesDenial(text: string): boolean {
  let body: unknown = text.trim().split(/\s/, 1)[0];
  try {
    body = JSON.parse(text.trim());
  } catch {
    // The first word of a plain text decides.
  }
  if (!isRecord(body)) return isDenial(body);
  return Object.entries(body).some(([name, value]) => decisionMember.test(name) && isDenial(value));
}

function isDenial(value: unknown): boolean {
  if (typeof value === "string") return denialWord.test(value);
  return isRecord(value) ? Boolean(value["error"]) : value === false;
}
