// The routes that manage API keys and dashboard logins. They are closed to accounts that are limited to a tenant, and
// require the highest role, so a caller can never grant more rights than it has.
import type { FastifyInstance, FastifyRequest } from "fastify";
import { type Static, Type } from "typebox";
import { userNameProblem } from "../../../security/authentication/mod.ts";
import { type Logger, tenantNamePattern } from "../../../foundation/base/mod.ts";
import { hashOfKey, keyNamePattern, type KeyOwner, makeApiKey } from "../auth/api-keys.ts";
import { roles } from "../auth/role.ts";
import type { AccountFile, AccountKind, AccountOutcome, AccountUpdate } from "../files/account-changes.ts";
import { localOwner } from "../auth/local-commands.ts";
import {
  changingFile,
  type ConfiguredFiles,
  configOf,
  missingSetting,
  notConfigured,
} from "../files/configured-files.ts";
import { Problem, wrongField } from "../problem.ts";
import { oneOf, orNull } from "../schemas/schema-types.ts";

/** Dependencies of the account routes. */
export interface AccountDependencies extends ConfiguredFiles {
  readonly logger: Logger;
  /** Loads the key file and the users file if they have changed. */
  readonly reloadAccounts: () => Promise<void>;
}

const kinds = {
  key: { url: "/api-keys", noun: "API key", file: "keys_file", schema: "ApiKey", other: "login" },
  login: { url: "/logins", noun: "dashboard login", file: "users_file", schema: "Login", other: "key" },
} as const;

const role = Type.Enum(roles, {
  description: "viewer: read. operator: also read payloads, publish, disconnect and ban. admin: everything.",
});
const tenantOptions = { pattern: tenantNamePattern.source };
const tenant = Type.Optional(Type.String({ ...tenantOptions, description: "Limits the account to one tenant." }));
/** Not a union, in which an empty string would be coerced to null and silently remove the limit. */
const newTenant = Type.Optional(orNull(Type.String(tenantOptions), { description: "Null removes the limit." }));
/** POST /session accepts 200 characters. */
const password = Type.String({ minLength: 8, maxLength: 200, format: "password" });
const closed = { additionalProperties: false };

const account = { name: Type.String(), role: oneOf(roles), tenant: Type.Optional(Type.String()) };
const newKey = Type.Object({ name: Type.String({ pattern: keyNamePattern.source }), role, tenant }, closed);
const newLogin = Type.Object({ name: Type.String({ minLength: 1, maxLength: 200 }), password, role, tenant }, closed);
const updates = {
  key: Type.Object({ role: Type.Optional(role), tenant: newTenant }, closed),
  login: Type.Object({ role: Type.Optional(role), tenant: newTenant, password: Type.Optional(password) }, closed),
};
const nameParameter = Type.Object({ name: Type.String({ description: "Name, URL-encoded." }) });
const config = { role: "admin" } as const;

/** Registers the /api-keys and /logins routes. */
export function addAccountRoutes(api: FastifyInstance, dependencies: AccountDependencies): void {
  for (const kind of ["key", "login"] as const) addRoutesOfKind(api, kind, dependencies);
  api.post<{ Body: Static<typeof newKey> }>(
    "/api-keys",
    {
      config,
      schema: {
        summary: "Create an API key",
        description: "The key is returned only once. If the name exists, nothing changes (409).",
        body: newKey,
        response: { 201: Type.Object({ ...account, key: Type.String() }, { description: "The key is valid." }) },
      },
    },
    async (request, reply) => {
      const { body: owner } = request;
      const { key } = makeApiKey(owner.name, owner.role, owner.tenant);
      await create(dependencies, request, { kind: "key", owner, secret: hashOfKey(key) });
      return reply.code(201).send({ ...owner, key });
    },
  );
  api.post<{ Body: Static<typeof newLogin> }>(
    "/logins",
    {
      config,
      schema: {
        summary: "Create a dashboard login",
        description: "If the name exists, nothing changes (409).",
        body: newLogin,
        response: { 201: Type.Ref("Login") },
      },
    },
    async (request, reply) => {
      const { password: secret, ...owner } = request.body;
      const problem = owner.name.includes(":") ? "a login name must not contain a colon" : userNameProblem(owner.name);
      if (problem !== null) throw wrongField("body.name", `another name: ${problem}`);
      await create(dependencies, request, { kind: "login", owner, secret });
      return reply.code(201).send(owner);
    },
  );
}

function addRoutesOfKind(api: FastifyInstance, kind: AccountKind, dependencies: AccountDependencies): void {
  const { url, noun, schema } = kinds[kind];
  const consequences = [
    "Browser sessions and event streams that use the old credential or rights end.",
    "The last admin cannot be removed, demoted or limited to a tenant (409).",
  ].join(" ");
  api.addSchema(Type.Object(account, { $id: schema }));
  api.get(
    url,
    {
      config,
      schema: {
        summary: `List the ${noun}s`,
        response: { 200: Type.Object({ items: Type.Array(Type.Ref(schema)) }) },
      },
    },
    async () => ({ items: await dependencies.thread.call("listAccounts", requiredFile(dependencies, kind)) }),
  );
  api.patch<{ Params: Static<typeof nameParameter>; Body: AccountUpdate }>(
    `${url}/:name`,
    {
      config,
      schema: {
        summary: `Change ${kind === "key" ? "the role or tenant of an" : "the role, tenant or password of a"} ${noun}`,
        description: `Absent fields keep their values. ${consequences}`,
        params: nameParameter,
        body: updates[kind],
        response: { 204: Type.Null({ description: "The change is in effect." }) },
      },
    },
    async (request, reply) => {
      await change(dependencies, request, { kind, name: request.params.name, update: request.body });
      return reply.code(204).send();
    },
  );
  api.delete<{ Params: Static<typeof nameParameter> }>(
    `${url}/:name`,
    {
      config,
      schema: {
        summary: kind === "key" ? "Revoke all API keys with this name" : "Remove a dashboard login",
        description: consequences,
        params: nameParameter,
        response: { 204: Type.Null({ description: "Removed." }) },
      },
    },
    async (request, reply) => {
      await change(dependencies, request, { kind, name: request.params.name, update: null });
      return reply.code(204).send();
    },
  );
}

async function create(
  dependencies: AccountDependencies,
  { owner: caller }: FastifyRequest,
  { kind, owner, secret }: { readonly kind: AccountKind; readonly owner: KeyOwner; readonly secret: string },
): Promise<void> {
  const { thread, logger, reloadAccounts } = dependencies;
  const adding = thread.call("addAccount", { ...requiredFile(dependencies, kind), owner, secret });
  checkOutcome(await changingFile(settingOf(kind), adding), kind, owner.name);
  await reloadAccounts();
  logger.info(`${kinds[kind].noun} created`, { by: caller?.name, ...owner });
}

async function change(
  dependencies: AccountDependencies,
  { owner: caller }: FastifyRequest,
  { kind, name, update }: { readonly kind: AccountKind; readonly name: string; readonly update: AccountUpdate | null },
): Promise<void> {
  const { thread, logger, reloadAccounts } = dependencies;
  const changing = thread.call("changeAccount", {
    ...requiredFile(dependencies, kind),
    name,
    update,
    other: fileOf(dependencies, kinds[kind].other),
    hasExternalAdmin: caller?.viaProxy === true || caller === localOwner,
  });
  checkOutcome(await changingFile(settingOf(kind), changing), kind, name);
  await reloadAccounts();
  if (update === null) return logger.info(`${kinds[kind].noun} removed`, { by: caller?.name, name });
  const fields = { role: update.role, tenant: update.tenant, newPassword: update.password !== undefined };
  logger.info(`${kinds[kind].noun} changed`, { by: caller?.name, name, ...fields });
}

/** @throws Problem unless the change was made */
function checkOutcome(outcome: AccountOutcome, kind: AccountKind, name: string): void {
  const { noun } = kinds[kind];
  switch (outcome) {
    case "done":
      return;
    case "exists":
      throw new Problem("account-exists", `the ${noun} ${name} already exists; nothing was changed`);
    case "missing":
      throw new Problem("account-not-found", `there is no ${noun} named ${name}`);
    case "ambiguous":
      throw new Problem("account-ambiguous", `${name} has several keys with different rights; revoke them instead`);
    case "lastAdmin":
      throw new Problem("last-admin", `${name} is the last admin; create another admin key or login first`);
  }
}

function settingOf(kind: AccountKind): string {
  return `listeners.http.${kinds[kind].file}`;
}

function fileOf(files: ConfiguredFiles, kind: AccountKind): AccountFile | null {
  const path = configOf(files).listeners.http?.[kinds[kind].file] ?? null;
  return path === null ? null : { kind, path };
}

/** @throws Problem if the file is not configured */
function requiredFile(files: ConfiguredFiles, kind: AccountKind): AccountFile {
  const file = fileOf(files, kind);
  if (file === null) throw notConfigured(missingSetting(files, settingOf(kind), kind === "key" ? "apiKeys" : "logins"));
  return file;
}
