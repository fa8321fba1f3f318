import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeApiKey, type Role } from "../../src/admin/http/mod.ts";
import { startTestAdmin, type TestAdmin, type TestAdminOptions } from "./admin-under-test.ts";
import type { ConfigOverrides } from "./start-akasa.ts";
import { temporaryFolder } from "./temporary-folder.ts";

/** A broker with its HTTP API, and a key for each role. */
export interface TestApi extends AsyncDisposable {
  readonly admin: TestAdmin;
  readonly keys: Readonly<Record<Role, string>>;
  /** Sends a request with the key of a role (default: admin); a body is sent as JSON. */
  request(path: string, options?: ApiRequest): Promise<Response>;
  /** The same, for what answers JSON. */
  json(path: string, options?: ApiRequest): Promise<Record<string, unknown>>;
}

/** A request to the API. */
export interface ApiRequest {
  readonly method?: string;
  readonly body?: unknown;
  readonly role?: Role;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

export async function startTestApi(overrides: ConfigOverrides = {}, services: TestAdminOptions = {}): Promise<TestApi> {
  const made = (["viewer", "operator", "admin"] as const).map((role) => ({
    role,
    ...makeApiKey(`test-${role}`, role),
  }));
  const keysFile = join(temporaryFolder("api"), "keys");
  writeFileSync(keysFile, `# keys\r\n${made.map(({ line }) => line).join("\r\n")}\r\n`);
  const keys = Object.fromEntries(made.map(({ role, key }) => [role, key])) as Record<Role, string>;
  const http = { keys_file: keysFile, ...overrides.listeners?.http };
  const admin = await startTestAdmin({ ...overrides, listeners: { http } }, services);
  const request: TestApi["request"] = (path, { method = "GET", body, role = "admin", headers = {}, signal } = {}) =>
    fetch(`${admin.url}/api/v1${path}`, {
      method,
      headers: {
        authorization: `Bearer ${keys[role]}`,
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...headers,
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      ...(signal === undefined ? {} : { signal }),
    });
  return {
    admin,
    keys,
    request,
    json: async (path, options) => (await (await request(path, options)).json()) as Record<string, unknown>,
    [Symbol.asyncDispose]: () => admin[Symbol.asyncDispose](),
  };
}
