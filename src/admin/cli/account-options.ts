// What the commands for API keys and dashboard logins have in common.
import { type Command, Option } from "commander";
import type { ApiSchemas, Role } from "../http/mod.ts";
import { type ApiOptions, callApi } from "./api-connection.ts";
import { printItems } from "./output/print-items.ts";
import { safeText } from "./safe-text.ts";

/** The options that set the rights of an account. `tenant` is false after `--no-tenant`. */
export interface AccountOptions extends Omit<ApiOptions, "tenant"> {
  readonly role?: Role;
  readonly tenant?: string | false;
}

/** Adds `--role`, `--tenant` and `--no-tenant`. */
export function addRightsOptions(command: Command): Command {
  const description = "viewer: read; operator: also publish, disconnect; admin: everything (default if new: viewer)";
  return command
    .addOption(new Option("--role <role>", description).choices(["viewer", "operator", "admin"]))
    .option("--tenant <name>", "limit the account to the clients and messages of one tenant")
    .option("--no-tenant", "remove the limit to a tenant");
}

/** Leaves out `--tenant`, which other commands send as a query parameter. */
export function connectionOf(options: AccountOptions): ApiOptions {
  const { tenant: _, ...others } = options;
  return others;
}

/** The rights of a new account. */
export function newRights({ role = "viewer", tenant }: AccountOptions): { role: Role; tenant?: string } {
  return typeof tenant === "string" ? { role, tenant } : { role };
}

/** The body of a PATCH request, which has only the fields that the options set. */
export function changedRights({ role, tenant }: AccountOptions): { role?: Role; tenant?: string | null } {
  return { ...(role && { role }), ...(tenant !== undefined && { tenant: tenant === false ? null : tenant }) };
}

/** Requests a list of accounts. */
export async function fetchAccounts(options: AccountOptions, path: string): Promise<readonly ApiSchemas["ApiKey"][]> {
  const response = await callApi(connectionOf(options), path);
  return ((await response.json()) as { readonly items: readonly ApiSchemas["ApiKey"][] }).items;
}

/** Prints accounts as a table, or as JSON lines. */
export function printAccounts(accounts: readonly ApiSchemas["ApiKey"][], { json }: AccountOptions): Promise<void> {
  return printItems(accounts, {
    json,
    head: ["NAME", "ROLE", "TENANT"],
    rowOf: ({ name, role, tenant = "" }) => [safeText(name), role, tenant],
  });
}
