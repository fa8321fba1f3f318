import type { ApiSchemas } from "../../src/admin/http/api-types.ts";

import { signal } from "@preact/signals";

/** The logged-in account. */
export type Account = ApiSchemas["Account"];

/** The logged-in account. Undefined until the broker responds; null if logged out. */
export const account = signal<Account | null | undefined>(undefined);
/** True while the broker has not responded to the first request. */
export const isUnreachable = signal(false);
/** Why the login link failed, or null. */
export const linkProblem = signal<string | null>(null);

/** The cluster nodes that have not applied the latest change, separated by commas. Null if there are none. */
export const unappliedNodes = signal<string | null>(null);

function noteUnapplied({ ok, headers }: Response): void {
  if (ok) unappliedNodes.value = headers.get("akasa-unapplied-nodes");
}

/** The tenant that an account for the whole broker has selected; null: all tenants. */
export const selectedTenant = signal<string | null>(null);

/** Returns a string that is equal for two accounts only if they are the same login. */
export function identityOf(who: Account | null | undefined): string | null {
  return who ? JSON.stringify([who.name, who.role, who.tenant]) : null;
}

/** True if the account is limited to one tenant. */
export function isLimitedToTenant(): boolean {
  return account.value?.tenant !== undefined;
}

/** Adds a tenant to an API path: the tenant of a listed item, or by default the selected tenant. */
export function inTenant(path: string, tenant: string | null = selectedTenant.value): string {
  return tenant === null ? path : `${path}${path.includes("?") ? "&" : "?"}tenant=${encodeURIComponent(tenant)}`;
}

/** The name of a client or topic, followed by its tenant while the page shows several tenants. */
export function withTenant(name: string, tenant: string | undefined): string {
  return tenant === undefined || isLimitedToTenant() || selectedTenant.value !== null ? name : `${name} (${tenant})`;
}

/** A page of an API list. */
export interface Page<Item> {
  readonly items: readonly Item[];
  readonly next: string | null;
  /** True if a shard timed out. */
  readonly incomplete?: boolean;
}

/** An error response from the API (RFC 9457). */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: number;
  /** A problem type from GET /api/v1/problems. Empty if the response did not come from the API. */
  readonly kind: string;
  /** The invalid fields, for the `problems` of a form. */
  readonly errors: NonNullable<ErrorBody["errors"]>;

  constructor(status: number, { detail, type = "", errors = [] }: ErrorBody) {
    super(detail);
    this.errors = errors;
    this.status = status;
    this.kind = type.split("#")[1] ?? "";
  }
}

/** True if the broker has dashboard users, so that the login form first asks for a password. */
export const hasLogins = signal(false);

type ErrorBody = Partial<ApiSchemas["Problem"]>;

/** Marks a request as coming from this page, for the broker's CSRF check. */
const ownPage = { "x-akasa-dashboard": "1" } as const;

/** A request that got no response. */
export class UnreachableError extends Error {
  override readonly name = "UnreachableError";
}

function send(path: string, options?: RequestInit): Promise<Response> {
  return fetch(`api/v1/${path}`, options).catch((cause: unknown) => {
    throw new UnreachableError("the broker is unreachable", { cause });
  });
}

/** Sends an API request with the session cookie. */
export async function call<Result>(
  path: string,
  method = "GET",
  body?: unknown,
  parse: (text: string) => unknown = JSON.parse,
): Promise<Result> {
  const response = await send(path, {
    method,
    headers: body === undefined ? ownPage : { ...ownPage, "content-type": "application/json" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  if (method !== "GET" && !path.endsWith("/try") && !path.startsWith("topics/")) noteUnapplied(response);
  if (response.headers.has("akasa-login")) hasLogins.value = response.headers.get("akasa-login") === "password";
  if (response.status === 204) return undefined as Result;
  const result = (await response
    .text()
    .then(parse)
    .catch(() => null)) as (Result & ErrorBody) | null;
  if (response.ok && result !== null) return result;
  throw failedResponse(response, result);
}

export { nameInProxiedPath as nameInPath } from "../../src/foundation/base/files/path-name.ts";

/** Replaces a file. */
export async function putFile(path: string, body: string | Blob): Promise<void> {
  const headers = { ...ownPage, "content-type": "application/octet-stream" };
  const response = await send(path, { method: "PUT", headers, body });
  noteUnapplied(response);
  if (!response.ok) throw await errorOf(response);
}

/** Sends a PUT request with preconditions such as `if-none-match`. */
export async function putIf(path: string, json: unknown, conditions: Readonly<Record<string, string>>): Promise<void> {
  const headers = { ...ownPage, "content-type": "application/json", ...conditions };
  const response = await send(path, { method: "PUT", headers, body: JSON.stringify(json) });
  noteUnapplied(response);
  if (!response.ok) throw await errorOf(response);
}

/** A file's content and version, for optimistic concurrency control. */
export interface SharedText {
  readonly text: string;
  /** ETag. */
  readonly tag: string;
}

export async function readText(path: string): Promise<SharedText> {
  const response = await send(path);
  if (!response.ok) throw await errorOf(response);
  return { text: await response.text(), tag: response.headers.get("etag") ?? "" };
}

/** Replaces the version with the given ETag, and returns the new ETag. */
export async function writeText(path: string, { text, tag }: SharedText): Promise<string> {
  const headers = { ...ownPage, "content-type": "text/plain", "if-match": tag };
  const response = await send(path, { method: "PUT", headers, body: text });
  noteUnapplied(response);
  if (!response.ok) throw await errorOf(response);
  return response.headers.get("etag") ?? "";
}

async function errorOf(response: Response): Promise<Error> {
  return failedResponse(response, (await response.json().catch(() => null)) as ErrorBody | null);
}

function failedResponse({ status, statusText }: Response, body: ErrorBody | null): Error {
  if (status === 401) account.value = null;
  // These responses come from a proxy.
  if (body === null && status >= 502 && status <= 504) return new UnreachableError("the broker is unreachable");
  return new ApiError(status, { detail: `HTTP ${status} ${statusText}`.trim(), ...body });
}

/** Login credentials: an API key, a one-time token, or a user name and password. */
export type Secret =
  | { readonly key: string }
  | { readonly token: string }
  | { readonly userName: string; readonly password: string };

/** The tabs of a browser share the session cookie, so a login or logout in one tab applies to all tabs. */
const sessionChanges = new BroadcastChannel(`akasa session ${location.pathname}`);
sessionChanges.addEventListener("message", () => void findAccount().catch(() => null));

export async function logIn(secret: Secret): Promise<void> {
  account.value = await call<Account>("session", "POST", secret);
  linkProblem.value = null;
  sessionChanges.postMessage(null);
}

export async function logOut(): Promise<void> {
  await call("session", "DELETE");
  account.value = null;
  sessionChanges.postMessage(null);
}

const retryMilliseconds = 2000;

/** Returns the one-time token in the URL, or null. */
export function tokenInLink(): string | null {
  return /^#token=([\w-]+)$/.exec(location.hash)?.[1] ?? null;
}

/**
 * Determines the account from the URL's one-time token (which it removes from the URL), the session cookie, or an API
 * key that a proxy adds.
 */
export async function begin(): Promise<void> {
  const token = tokenInLink();
  if (token !== null) {
    history.replaceState(null, "", location.pathname);
    dispatchEvent(new HashChangeEvent("hashchange"));
    linkProblem.value = await logIn({ token }).then(
      () => null,
      (error: unknown) => (error instanceof Error ? error.message : String(error)),
    );
  }
  await findAccount().catch((error: unknown) => {
    if (!(error instanceof ApiError) || error.status >= 500) {
      isUnreachable.value = true;
      setTimeout(() => void begin(), retryMilliseconds);
      return;
    }
    // An authenticating proxy has named a user who has no role.
    if (error.status === 403) linkProblem.value = error.message;
    account.value = null;
  });
}

/** Fetches the current account. Rejects if the broker does not respond. */
export async function findAccount(): Promise<Account | null> {
  // GET /session would return 401 when logged out, which browsers log as an error.
  const found = (await call<Account | undefined>("session/account")) ?? null;
  isUnreachable.value = false;
  account.value = found;
  return found;
}

/** Returns true if the account has at least the operator role. */
export function mayOperate(): boolean {
  return account.value !== null && account.value !== undefined && account.value.role !== "viewer";
}

/** Returns true if the account has the admin role. */
export function mayAdminister(): boolean {
  return account.value?.role === "admin";
}
