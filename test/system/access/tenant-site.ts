// A broker whose clients name their tenant as their user name, with flows and the API.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeApiKey } from "../../../src/admin/http/mod.ts";
import type { TenantReport } from "../../../src/server/operations/mod.ts";
import { startTestAdmin, type TestAdmin } from "../../kit/admin-under-test.ts";
import { type ConfigOverrides, type ConnectOptions, RawClient, temporaryFolder } from "../../kit/mod.ts";

const login = `export const hooks = {
  authenticate: ({ userName }) => (userName === null ? { kind: "accepted" } : { kind: "accepted", tenant: userName }),
};`;

/** A running broker. */
export interface TenantSite extends AsyncDisposable {
  readonly admin: TestAdmin;
  connect(tenant: string, options?: ConnectOptions): Promise<RawClient>;
  /** `line` is a method and a path. With `tenant`, the request has the API key of that tenant. */
  request(line: string, options?: { readonly tenant?: string; readonly body?: unknown }): Promise<Response>;
  report(tenant: string): Promise<TenantReport>;
  /** The options with which a command reaches the API as an admin. */
  readonly commandOptions: readonly string[];
}

/** Writes the files of a broker. Each call of the result starts that broker, with the same data. */
export function tenantSite(
  flows: Readonly<Record<string, object>>,
  tenantsWithKeys: readonly string[],
  overrides: ConfigOverrides,
): () => Promise<TenantSite> {
  const [folder, flowsFolder] = [temporaryFolder("tenant-site"), temporaryFolder("tenant-flows")];
  for (const [name, flow] of Object.entries(flows))
    writeFileSync(join(flowsFolder, `${name}.yaml`), JSON.stringify(flow));
  writeFileSync(join(folder, "login.mjs"), login);
  const keys = new Map(
    [undefined, ...tenantsWithKeys].map((tenant) => [tenant, makeApiKey(tenant ?? "all", "admin", tenant)]),
  );
  writeFileSync(join(folder, "keys"), Array.from(keys.values(), ({ line }) => `${line}\n`).join(""));
  const settings: ConfigOverrides = {
    durability: "local",
    data_dir: join(folder, "data"),
    flows_dir: flowsFolder,
    hooks: [join(folder, "login.mjs"), { module: "akasa:delayed-publish", options: { messagesMax: 20 } }],
    listeners: { http: { keys_file: join(folder, "keys") } },
    ...overrides,
  };
  return async () => {
    const admin = await startTestAdmin(settings);
    return {
      admin,
      connect: (tenant, options) => RawClient.connected(admin, 5, { userName: tenant, ...options }),
      request(line, { tenant, body } = {}) {
        const [method = "", path = ""] = line.split(" ");
        const type = body === undefined ? {} : { "content-type": "application/json" };
        const headers = { authorization: `Bearer ${keys.get(tenant)?.key}`, ...type };
        return fetch(`${admin.url}/api/v1${path}`, {
          method,
          headers,
          body: body === undefined ? null : JSON.stringify(body),
        });
      },
      report: async (tenant) => (await admin.broker.call("tenants", { tenant }))[0] as TenantReport,
      commandOptions: ["--url", admin.url, "--key", keys.get(undefined)?.key ?? ""],
      [Symbol.asyncDispose]: () => admin[Symbol.asyncDispose](),
    };
  };
}
