import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { hashPassword, insertUser } from "../../src/security/authentication/mod.ts";
import { makeApiKey } from "../../src/admin/http/mod.ts";
import type { ConnectOptions } from "./raw-client.ts";
import type { ConfigOverrides } from "./start-akasa.ts";
import { temporaryFolder } from "./temporary-folder.ts";

const password = "secret";

/** Credentials for the tenants `acme` and `zeta`. */
export interface TenantFiles {
  /** Each tenant has an MQTT user of its name. Anonymous clients have no tenant. */
  readonly auth: NonNullable<ConfigOverrides["auth"]> & { readonly password_file: string };
  /** The dashboard user `ann` is an operator of `acme`, with the password `secret`. */
  readonly http: { readonly keys_file: string; readonly users_file: string };
  /** Keys with the admin role: for the whole broker, and for `acme`. */
  readonly keys: { readonly all: string; readonly acme: string };
}

export async function tenantFiles(): Promise<TenantFiles> {
  const folder = temporaryFolder("tenants");
  const [passwords, users, keys] = [join(folder, "passwords"), join(folder, "users"), join(folder, "keys")];
  const entry = await hashPassword(Buffer.from(password), { kind: "digest", digest: "sha256" });
  for (const tenant of ["acme", "zeta"]) {
    insertUser(passwords, { userName: tenant, entry: { ...entry, tenant }, mode: "create" });
  }
  insertUser(users, { userName: "ann:operator", entry: { ...entry, tenant: "acme" }, mode: "create" });
  const [all, acme] = [makeApiKey("all", "admin"), makeApiKey("acme", "admin", "acme")];
  writeFileSync(keys, `${all.line}\n${acme.line}\n`);
  return {
    auth: { enable: true, allow_anonymous: true, password_file: passwords },
    http: { keys_file: keys, users_file: users },
    keys: { all: all.key, acme: acme.key },
  };
}

/** CONNECT options for the user of a tenant; null for a client without a tenant. */
export function loginOf(tenant: string | null): ConnectOptions {
  return tenant === null ? {} : { userName: tenant, password };
}
