import { resolve } from "node:path";
import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import { readAnonymousFile } from "../../../security/authentication/mod.ts";
import { tenantNamePattern } from "../../../foundation/base/mod.ts";
import { clientListeners, type Config } from "../../../foundation/config/mod.ts";
import { changingFile, type ConfiguredFiles, configOf, notConfigured } from "../files/configured-files.ts";
import { oneOf, orNull } from "../schemas/schema-types.ts";

const config = { role: "admin" } as const;
const allowed = Type.Boolean({ description: "Clients can connect without being a known user." });
const AnonymousAccess = Type.Object(
  { allowed, changeable: Type.Boolean({ description: "False if the configuration decides." }) },
  { $id: "AnonymousAccess" },
);
const change = Type.Object({ allowed }, { additionalProperties: false });
const userParameter = Type.Object({ userName: Type.String({ description: "User name, URL-encoded." }) });
const userQuery = Type.Object(
  { tenant: Type.Optional(Type.String({ pattern: tenantNamePattern.source, description: "The user's tenant." })) },
  { additionalProperties: false },
);

const denyingRules = Type.Object(
  {
    file: orNull(Type.String(), { description: "Null if only acl.default denies." }),
    format: oneOf(["akasa", "mosquitto"]),
    ofListener: Type.Boolean({ description: "True if the routes below /access do not change the file." }),
  },
  { description: "If the user may not publish: the rules of the first listener." },
);

/** Registers the routes about what follows a new user: the end of anonymous access, and the user's rights. */
export function addUserAccessRoutes(api: FastifyInstance, files: ConfiguredFiles): void {
  api.addSchema(AnonymousAccess);
  api.get(
    "/anonymous-access",
    {
      config,
      schema: { summary: "Get whether anonymous clients can connect", response: { 200: Type.Ref("AnonymousAccess") } },
    },
    async (): Promise<Static<typeof AnonymousAccess>> => {
      const current = configOf(files);
      const path = switchFileOf(current);
      return {
        allowed: path === null ? isOpenByConfig(current) : await readAnonymousFile(path),
        changeable: path !== null,
      };
    },
  );
  api.put<{ Body: Static<typeof change> }>(
    "/anonymous-access",
    {
      config,
      schema: {
        summary: "Allow or end anonymous access",
        description: "Changes anonymous_file.",
        body: change,
        response: { 204: Type.Null({ description: "The change is in effect." }) },
      },
    },
    async ({ body }, reply) => {
      const path = switchFileOf(configOf(files));
      if (path === null) throw notConfigured("the configuration decides this, with auth.enable and allow_anonymous");
      await changingFile("anonymous_file", files.thread.call("writeAnonymous", { path, ...body }));
      await files.broker.reload();
      return reply.code(204).send();
    },
  );
  api.get<{ Params: Static<typeof userParameter>; Querystring: Static<typeof userQuery> }>(
    "/users/:userName/access",
    {
      config,
      schema: {
        summary: "Check whether the access rules let a user publish at all",
        description: "Assumes the most favorable client ID, address and listener. Hooks are not evaluated.",
        params: userParameter,
        querystring: userQuery,
        response: { 200: Type.Object({ mayPublish: Type.Boolean(), rules: Type.Optional(denyingRules) }) },
      },
    },
    async ({ params: { userName }, query: { tenant } }) => {
      const { acl, listeners } = configOf(files);
      for (const rules of new Set(clientListeners(listeners).map(({ settings }) => settings.acl ?? acl))) {
        const { file: path, format, default: fallback, allow_slash_in_names: allowsSlash } = rules;
        const user = { userName, tenant, allowsSlash };
        if (
          path === null ? fallback !== "deny" : await files.thread.call("mayPublish", { path, format, fallback, user })
        )
          return { mayPublish: true };
      }
      const rules = clientListeners(listeners)[0]?.settings.acl ?? acl;
      const file = rules.file === null ? null : resolve(rules.file);
      const isMosquitto = file !== null && (await files.thread.call("isMosquittoFile", { file, format: rules.format }));
      return {
        mayPublish: false,
        rules: { file, format: isMosquitto ? "mosquitto" : "akasa", ofListener: rules.file !== acl.file },
      };
    },
  );
}

/** Returns null if the file could not end anonymous access. */
function switchFileOf(current: Config): string | null {
  return isOpenByConfig(current) ? null : current.anonymous_file;
}

function isOpenByConfig({ auth, listeners, authenticators }: Config): boolean {
  const forAnyone = new Set(authenticators.flatMap(({ name, anyone }) => (anyone === null ? [] : [name ?? "anyone"])));
  return clientListeners(listeners).some(({ settings }) => {
    const acceptsAnyone = settings.authenticators.some((name) => forAnyone.has(name));
    return !auth.enable || (settings.allow_anonymous ?? auth.allow_anonymous) || acceptsAnyone;
  });
}
