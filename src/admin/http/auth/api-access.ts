// Authentication and authorization of API requests: API keys, session cookies, logins and their rate limits.
import type { FastifyRequest } from "fastify";
import { type Clock, type Logger, networkOf } from "../../../foundation/base/mod.ts";
import { type ApiKeys, hashOfKey, type KeyOwner } from "./api-keys.ts";
import type { AuditLog } from "./audit-log.ts";
import type { BrowserSessions } from "./browser-sessions.ts";
import { cookieIn, cookieText } from "./cookies.ts";
import { FailureLimit } from "./failure-limit.ts";
import type { DashboardUsers } from "./dashboard-users.ts";
import { type LocalCommands, localOwner } from "./local-commands.ts";
import { Problem } from "../problem.ts";
import type { ProxyLogin } from "./proxy-login.ts";
import { covers, type Role } from "./role.ts";
import { tenantProblem } from "./tenant-scope.ts";

declare module "fastify" {
  interface FastifyContextConfig {
    /** The role that the route requires. */
    readonly role?: Role;
    /**
     * Opens the route to accounts that are limited to a tenant. `scoped`: the route takes the query parameter `tenant`
     * and must call the broker through `inTenant`. `shared`: the response contains nothing of any other tenant.
     */
    readonly tenants?: "scoped" | "shared";
    /** The route performs its own authentication. */
    readonly isLogIn?: boolean;
    /** The route is read-only regardless of its method, and is not logged as a change. */
    readonly isReadOnly?: boolean;
    /** The body is a file with one of these content types. */
    readonly fileTypes?: readonly string[];
    /** Page size for downloads, for lists in which every page scans all items. */
    readonly downloadPageSize?: number;
  }
  interface FastifyRequest {
    /** The authenticated account. */
    owner: KeyOwner | null;
    /** The caller's address, resolved through trusted proxies. */
    readonly clientAddress: string;
    /** See {@link ApiAccess.stillKnows}. */
    isStillAuthorized(): boolean;
  }
}

/** Dependencies of {@link ApiAccess}. */
export interface AccessDependencies {
  readonly keys: () => ApiKeys;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly audit: AuditLog;
  /** False if credentials would cross a network in plaintext. */
  readonly isSafe: boolean;
  /** Default: no single sign-on. */
  readonly proxyLogin?: ProxyLogin;
  readonly sessions: BrowserSessions;
  /** Default: no local commands. */
  readonly local?: Pick<LocalCommands, "has">;
  /** The dashboard users, or null if password login is disabled. */
  readonly users: DashboardUsers | null;
  /** Returns true while this cluster node cannot know which credentials have been revoked. Default: never. */
  readonly refusesLogins?: () => boolean;
}

/** The name and lifetime of the cookie that marks a browser with a previous successful password login. */
const knownBrowser = { name: "akasa_known", seconds: 365 * 24 * 3600 } as const;

/** Authenticates API requests and checks the role that each route requires. */
export class ApiAccess {
  readonly #dependencies: AccessDependencies;
  /** Counted per network, separately from passwords: a script with a stale key must not lock out dashboard users. */
  readonly #wrongKeys: FailureLimit;
  /** Counted per network, or per browser for known browsers. */
  readonly #wrongPasswords: FailureLimit;

  constructor(dependencies: AccessDependencies) {
    this.#dependencies = dependencies;
    this.#wrongKeys = new FailureLimit(dependencies.clock);
    this.#wrongPasswords = new FailureLimit(dependencies.clock);
  }

  /** @throws Problem if the request is not authenticated or not authorized */
  check(request: FastifyRequest): void {
    if (this.#dependencies.local?.has(request.raw) === true) {
      request.owner = localOwner;
      return;
    }
    if (!this.#dependencies.isSafe) {
      throw new Problem(
        "plain-http",
        "listeners.http is reachable from other machines without TLS; configure listeners.http.tls, bind it to " +
          "127.0.0.1, or set listeners.http.allow_plaintext",
      );
    }
    this.#checkCutOff();
    // Any role may learn that a path does not exist.
    const { role = request.is404 ? "viewer" : "admin", isLogIn = false } = request.routeOptions.config;
    if (isLogIn) return;
    const key = this.#keyOf(request);
    const owner = key === null ? this.#ownerOfBrowser(request) : this.#ownerOf(request, key);
    if (!covers(owner.role, role)) {
      const fields = { user: owner.name, role: owner.role, address: request.clientAddress, route: routeOf(request) };
      this.#dependencies.audit.failure("API request denied", fields);
      throw new Problem("not-allowed", `the ${role} role is required, but ${owner.name} has the ${owner.role} role`);
    }
    const problem = tenantProblem(request, owner);
    if (problem !== null) {
      const fields = {
        user: owner.name,
        tenant: owner.tenant,
        address: request.clientAddress,
        route: routeOf(request),
      };
      this.#dependencies.audit.failure("API request denied", fields);
      throw new Problem("not-allowed", problem);
    }
    request.owner = owner;
  }

  #checkCutOff(): void {
    if (this.#dependencies.refusesLogins?.() !== true) return;
    throw new Problem("cut-off", "use another node; see cluster.refuse_logins_after_seconds");
  }

  /** Returns the caller's account on a public route, or null if its credentials are missing or invalid. */
  ownerIfKnown(request: FastifyRequest): KeyOwner | null {
    const key = this.#keyOf(request);
    if (key === null) return this.#ownerByCookie(request.headers) ?? this.#ownerByProxy(request);
    try {
      return this.#ownerOf(request, key);
    } catch (error) {
      // A proxy may forward its own credentials, even for users who have not logged in to Akasa yet.
      if (error instanceof Problem && error.kind === "no-key") return null;
      throw error;
    }
  }

  /**
   * Revalidates a long-running request. Returns false once its key is removed or changes role, or its session has
   * ended.
   */
  stillKnows(request: FastifyRequest): boolean {
    const { headers, owner } = request;
    // The proxy's settings cannot change while the listener is open.
    if (owner?.viaProxy === true || owner === localOwner) return true;
    const key = this.#keyOf(request);
    if (key !== null) return owner !== null && this.#isKnown(hashOfKey(key.secret), owner);
    // Require the same session, not a cookie that merely accompanied a key that has since been removed.
    return owner !== null && this.#ownerByCookie(headers) === owner;
  }

  /**
   * Returns the request's API key, or null. Unknown Basic credentials are ignored if the browser has a session, because
   * an authenticating proxy forwards its own. If that proxy names the user, an unknown token is ignored too.
   */
  #keyOf({ headers, raw }: FastifyRequest): Key | null {
    const { keys, proxyLogin } = this.#dependencies;
    const key = keyIn(headers.authorization);
    if (key === null || keys().has(hashOfKey(key.secret))) return key;
    if ((proxyLogin?.(raw) ?? null) !== null) return null;
    return key.name === null || this.#ownerByCookie(headers) === null ? key : null;
  }

  /** @throws Problem if the proxy names a user who has no role */
  #ownerByProxy(request: FastifyRequest): KeyOwner | null {
    const user = this.#dependencies.proxyLogin?.(request.raw) ?? null;
    if (user === null || user.ok) return user?.owner ?? null;
    const fields = { user: user.name, address: request.clientAddress, method: "proxy", reason: "no role" };
    this.#dependencies.audit.failure("API login failed", fields);
    throw new Problem("not-allowed", `${user.name} has no role; see listeners.http.proxy_roles`);
  }

  /** Returns true if the key or password that started a session is still valid, with the same role and tenant. */
  #isKnown(credential: string, { role, tenant }: KeyOwner): boolean {
    const { keys, users } = this.#dependencies;
    const current = keys().get(credential);
    return (current?.role === role && current.tenant === tenant) || users?.knows(credential) === true;
  }

  #ownerByCookie(headers: FastifyRequest["headers"]): KeyOwner | null {
    return this.#dependencies.sessions.ownerOf(headers, (credential, owner) => this.#isKnown(credential, owner));
  }

  /**
   * Starts a browser session with an API key or a one-time token.
   * @throws Problem if the key or token is invalid
   */
  logIn(request: FastifyRequest, secret: LogIn): LoggedIn {
    const { sessions } = this.#dependencies;
    if ("key" in secret) {
      const owner = this.#ownerOf(request, { name: null, secret: secret.key }, "key");
      this.#logSession("API login succeeded", request, owner, "key");
      return { owner, cookies: [sessions.begin(owner, hashOfKey(secret.key), request.headers)] };
    }
    const owner = sessions.takeToken(secret.token);
    if (owner === null) {
      this.#dependencies.audit.failure("API login failed", { address: request.clientAddress, method: "link" });
      return this.#refuseKey(
        request,
        "the login link was already used or has expired; akasa dashboard prints a new link",
      );
    }
    this.#logSession("API login succeeded", request, owner, "link");
    return { owner, cookies: [sessions.begin(owner, null, request.headers)] };
  }

  /**
   * Starts a browser session with a user name and password.
   * @throws Problem if the credentials are wrong, or if the origin has had too many failed logins
   */
  async logInWithPassword(request: FastifyRequest, login: PasswordLogIn): Promise<LoggedIn> {
    try {
      const loggedIn = await this.#checkPassword(request, login);
      this.#logSession("API login succeeded", request, loggedIn.owner, "password");
      return loggedIn;
    } catch (error) {
      const reason = error instanceof Problem ? error.message : "internal error";
      // An unknown name may be a password that was typed into the wrong field.
      const user = this.#dependencies.users?.has(login.userName) === true ? login.userName : "(unknown)";
      const fields = { user, address: request.clientAddress, method: "password", reason };
      this.#dependencies.audit.failure("API login failed", fields);
      throw error;
    }
  }

  async #checkPassword(request: FastifyRequest, { userName, password }: PasswordLogIn): Promise<LoggedIn> {
    const { sessions, users } = this.#dependencies;
    if (users === null) throw new Problem("no-key", "password login is disabled: listeners.http.users_file is not set");
    const { headers, clientAddress: address } = request;
    const browser = users.browserOf(userName, cookieIn(headers, knownBrowser.name) ?? "");
    const origin = browser === null ? networkOf(address) : `browser ${browser}`;
    refuseTooMany(this.#wrongPasswords, origin);
    // Count the attempt as failed during the check, so that concurrent attempts cannot exceed the limit.
    const takeBack = this.#wrongPasswords.note(origin);
    const account = await users.logIn(userName, password, { address, browser }).catch((error: unknown) => {
      takeBack();
      throw error;
    });
    if (account === null) throw new Problem("no-key", "wrong user name or password");
    takeBack();
    const { owner, proof: credential, token: value } = account;
    const known = cookieText({ ...knownBrowser, value, ...sessions.cookieScope }, headers);
    return { owner, cookies: [sessions.begin(owner, credential, headers), known] };
  }

  /** Ends the session. Returns the Set-Cookie header. */
  logOut(request: FastifyRequest): string {
    const owner = this.#ownerByCookie(request.headers);
    if (owner !== null) this.#logSession("API logout", request, owner);
    return this.#dependencies.sessions.end(request.headers);
  }

  #logSession(event: string, { clientAddress: address }: FastifyRequest, owner: KeyOwner, method?: string): void {
    this.#dependencies.logger.info(event, { user: owner.name, role: owner.role, address, method });
  }

  /** @param loginMethod absent if the key came in the Authorization header */
  #ownerOf(request: FastifyRequest, { name, secret }: Key, loginMethod?: "key"): KeyOwner {
    const { keys, audit } = this.#dependencies;
    const owner = keys().get(hashOfKey(secret)) ?? null;
    if (owner !== null && (name === null || name === owner.name)) return owner;
    const { clientAddress: address } = request;
    // Some tools send the key as the user name, so only the name of an existing key is logged.
    const user = [...keys().values()].find((known) => known.name === name)?.name;
    if (loginMethod === undefined) audit.failure("API key rejected", { user, address, route: routeOf(request) });
    else audit.failure("API login failed", { address, method: loginMethod });
    return this.#refuseKey(request, "unknown API key; create one with akasa api-keys create");
  }

  /** Counts an invalid key. Valid keys from the same address still work, because many users may share an address. */
  #refuseKey({ clientAddress }: FastifyRequest, detail: string): never {
    const origin = networkOf(clientAddress);
    refuseTooMany(this.#wrongKeys, origin);
    this.#wrongKeys.note(origin);
    throw new Problem("no-key", detail);
  }

  /** Browsers attach a cookie or a proxy's login to any request, so changes must come from the dashboard itself. */
  #ownerOfBrowser(request: FastifyRequest): KeyOwner {
    const owner = this.#ownerByCookie(request.headers) ?? this.#ownerByProxy(request);
    if (owner === null) throw new Problem("no-key", "send the header Authorization: Bearer KEY");
    if (request.method !== "GET" && request.method !== "HEAD" && !isFromOwnPage(request)) {
      throw new Problem("not-allowed", "cross-site request rejected");
    }
    return owner;
  }
}

/** Login credentials: an API key or a one-time token. */
export type LogIn = { readonly key: string } | { readonly token: string };

/** The credentials of a dashboard user. */
export interface PasswordLogIn {
  readonly userName: string;
  readonly password: string;
}

/** The logged-in account and its Set-Cookie headers. */
export interface LoggedIn {
  readonly owner: KeyOwner;
  readonly cookies: readonly string[];
}

interface Key {
  readonly name: string | null;
  readonly secret: string;
}

/** The route's pattern, not the URL: a caller may have put a key into the query. */
function routeOf({ method, routeOptions }: FastifyRequest): string {
  return `${method} ${routeOptions.url ?? "(unknown path)"}`;
}

/** @throws Problem if the origin is rate-limited */
function refuseTooMany(failures: FailureLimit, origin: string): void {
  const wait = failures.waitSeconds(origin);
  if (wait > 0) throw new Problem("too-many-failures", `try again in ${wait} s`, { retryAfterSeconds: wait });
}

/**
 * CSRF check. Browsers send Sec-Fetch-Site only over HTTPS or to localhost, and a proxy may replace Host. So the
 * dashboard also sends a custom header, which another site could only send after a CORS preflight that always fails.
 */
function isFromOwnPage({ headers }: FastifyRequest): boolean {
  const site = headers["sec-fetch-site"];
  if (site !== undefined) return site === "same-origin";
  if (headers["x-akasa-dashboard"] !== undefined) return true;
  return headers.origin !== undefined && URL.parse(headers.origin)?.host === headers.host;
}

/** Parses `Bearer KEY`, or `Basic` with NAME:KEY (RFC 7617) as tools for other brokers send it. */
function keyIn(header: string | undefined): Key | null {
  const [, scheme = "", value = ""] = /^(\S+) +(\S+) *$/.exec(header ?? "") ?? [];
  if (scheme.toLowerCase() === "bearer") return { name: null, secret: value };
  if (scheme.toLowerCase() !== "basic") return null;
  const text = Buffer.from(value, "base64").toString();
  const end = text.indexOf(":");
  return end < 0 ? null : { name: text.slice(0, end), secret: text.slice(end + 1) };
}
