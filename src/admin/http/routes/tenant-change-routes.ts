// The routes that suspend, resume and delete a tenant.
import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import { passwordFilesOf } from "../../../security/authentication/mod.ts";
import { tenantNamePattern } from "../../../foundation/base/mod.ts";
import { type Config, namedAuthenticators } from "../../../foundation/config/mod.ts";
import type { ResultOf } from "../../../server/operations/mod.ts";
import { changingFile, registerOf } from "../files/configured-files.ts";
import type { TenantCredentialsArgs } from "../files/tenant-credentials.ts";
import { Problem } from "../problem.ts";
import { type Register, revokeUsers } from "../register/remove-access.ts";
import type { AccountDependencies } from "./account-routes.ts";
import { endBansOfTenant } from "./ban-routes.ts";

const params = Type.Object({ name: Type.String({ pattern: tenantNamePattern.source, description: "Tenant name." }) });
const noQuery = Type.Object({}, { additionalProperties: false });

const DeletedTenant = Type.Object(
  {
    sessions: Type.Integer(),
    retainedMessages: Type.Integer(),
    delayedMessages: Type.Integer(),
    flowMessages: Type.Integer({ description: "Queued messages and dead letters of flows." }),
    streams: Type.Integer({ description: "Streams and queues." }),
    credentials: Type.Integer({ description: "Removed users, API keys and dashboard logins, and revoked devices." }),
  },
  { $id: "DeletedTenant" },
);

type OfTenant = { Params: Static<typeof params> };

const suspensions = [
  {
    action: "suspend",
    summary: "Suspend a tenant",
    description:
      "Disconnects and refuses the tenant's clients, and denies its API keys and logins. The tenant keeps its data, " +
      "and stays suspended after a restart.",
  },
  { action: "resume", summary: "Resume a suspended tenant", description: "Admits the tenant's clients again." },
] as const;

/** Registers the routes below /tenants/NAME. */
export function addTenantChangeRoutes(api: FastifyInstance, dependencies: AccountDependencies): void {
  const { broker } = dependencies;
  api.addSchema(DeletedTenant);
  for (const { action, ...texts } of suspensions) {
    const response = { 204: Type.Null({ description: "The change is in effect on all shards and nodes." }) };
    api.post<OfTenant>(
      `/tenants/:name/${action}`,
      { config: { role: "operator" }, schema: { ...texts, params, querystring: noQuery, response } },
      async ({ params: { name: tenant } }, reply) => {
        checked(await broker.call("suspendTenant", { tenant, suspended: action === "suspend" }));
        return reply.code(204).send();
      },
    );
  }
  api.delete<OfTenant>(
    "/tenants/:name",
    {
      config: { role: "admin" },
      schema: {
        summary: "Delete a tenant with all its data and credentials",
        description:
          "Removes sessions, retained and delayed messages, streams, queues, messages in flows, bans, and the " +
          "tenant's lines in the files of users, API keys and logins. After an error, the tenant stays locked until " +
          "the request is repeated.",
        params,
        querystring: noQuery,
        response: { 200: Type.Ref("DeletedTenant") },
      },
    },
    async ({ params: { name } }) => deleteTenant(dependencies, name),
  );
}

async function deleteTenant(dependencies: AccountDependencies, tenant: string): Promise<Static<typeof DeletedTenant>> {
  const { broker, control, thread, reloadAccounts } = dependencies;
  const isKnown = (await broker.call("tenants", {})).some((report) => report.tenant === tenant);
  // The credentials go first, because the end of the deletion admits the tenant's name again.
  const suspension = await broker.call("suspendTenant", { tenant, suspended: true });
  if (!suspension.ok && suspension.cause !== "deleting") checked(suspension);
  // The certificates go before the secrets, which show the owner of a certificate that names no tenant.
  let credentials = control === null ? 0 : await revokeDevices(registerOf(dependencies), tenant);
  for (const file of control === null ? [] : credentialFilesOf(control.current)) {
    const setting = "the tenant stays suspended until its lines are removed, so the setting";
    credentials += await changingFile(setting, thread.call("removeTenantCredentials", { ...file, tenant }));
  }
  if (credentials > 0) await Promise.all([broker.reload(), reloadAccounts()]);
  await endBansOfTenant(dependencies, tenant);
  const { ok: _, ...data } = checked(await broker.call("deleteTenant", { tenant }));
  const deleted = { ...data, credentials };
  if (isKnown || Object.values(deleted).some((count) => count > 0)) return deleted;
  throw new Problem("tenant-not-found", `there is no tenant ${tenant}`);
}

/** Returns the number of devices. */
async function revokeDevices(register: Register, tenant: string): Promise<number> {
  const holders = await register.files.call("holdersInTenant", { sources: register.sources, tenant });
  await revokeUsers(register, holders);
  return holders.length;
}

function credentialFilesOf(config: Config): Omit<TenantCredentialsArgs, "tenant">[] {
  const { keys_file: keys = null, users_file: logins = null } = config.listeners.http ?? {};
  const scram = namedAuthenticators(config).map(({ from }) => (typeof from === "string" ? null : from.scram?.file));
  const users = new Set([...passwordFilesOf(config).values(), ...scram, logins]);
  return [
    ...[...users].flatMap((path) => (typeof path === "string" ? [{ path, format: "users" as const }] : [])),
    ...(keys === null ? [] : [{ path: keys, format: "keys" as const }]),
  ];
}

/** @throws Problem if the change has failed */
function checked<Change extends ResultOf<"suspendTenant">>(change: Change): Extract<Change, { ok: true }> {
  if (change.ok) return change as Extract<Change, { ok: true }>;
  throw new Problem(change.cause === "deleting" ? "tenant-deleting" : "store-unavailable", change.error);
}
