import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import { type BanKind, banKinds, banName } from "../../../mqtt/admission/mod.ts";
import { tenantNamePattern } from "../../../foundation/base/mod.ts";
import type { ResultOf } from "../../../server/operations/mod.ts";
import { qualified } from "../../../foundation/protocol/mod.ts";
import {
  changingFile,
  type ConfiguredFiles,
  configOf,
  missingSetting,
  notConfigured,
} from "../files/configured-files.ts";
import { pageOf, pageQuery } from "../schemas/page-schema.ts";
import { Problem, wrongField } from "../problem.ts";
import { orNull } from "../schemas/schema-types.ts";

const causes = ["logins", "flapping", ...banKinds] as const;

const cause = Type.Enum(causes, {
  description: [
    "logins: an address with failed logins. flapping: a client that reconnected too often. address, client, user:",
    "banned by an operator.",
  ].join(" "),
});
const name = Type.String({
  description: "An IP address or range, a client ID, or a user name. Failed logins over IPv6 ban the /64 prefix.",
});

const tenant = Type.Optional(
  Type.String({
    pattern: tenantNamePattern.source,
    description: "For a client or user that is banned in one tenant only.",
  }),
);

const Ban = Type.Object(
  {
    name,
    tenant,
    cause,
    endsInSeconds: orNull(Type.Integer(), { description: "Null for a permanent ban." }),
  },
  { $id: "Ban" },
);

const newBan = Type.Object(
  {
    name: Type.String({ minLength: 1, maxLength: 65_535 }),
    cause: Type.Enum(banKinds),
    endsInSeconds: Type.Optional(
      Type.Union([Type.Integer({ minimum: 1, maximum: 0xffff_ffff }), Type.Null()], {
        description: "Default: permanent.",
      }),
    ),
  },
  { additionalProperties: false },
);

/** Client IDs and user names can be 64 KiB long. */
const bodyBytesMax = 256 * 1024;

const listQuery = Type.Object({ ...pageQuery, tenant }, { additionalProperties: false });
const putQuery = Type.Object({ tenant });
const deleteQuery = Type.Object({ name: Type.String(), cause, tenant }, { additionalProperties: false });

/** Registers the /bans routes. */
export function addBanRoutes(api: FastifyInstance, files: ConfiguredFiles): void {
  const { broker, thread, clock } = files;
  api.addSchema(Ban);
  api.get<{ Querystring: Static<typeof listQuery> }>(
    "/bans",
    {
      config: { role: "viewer" },
      schema: {
        summary: "List banned addresses, clients and users",
        querystring: listQuery,
        response: { 200: pageOf(Type.Ref("Ban")) },
      },
    },
    async ({ query }) => broker.call("bans", query),
  );
  api.put<{ Body: Static<typeof newBan>; Querystring: Static<typeof putQuery> }>(
    "/bans",
    {
      config: { role: "operator" },
      bodyLimit: bodyBytesMax,
      schema: {
        summary: "Ban a client, user or address",
        description: [
          "Matching clients are disconnected. The ban is stored in bans_file and survives restarts. In a cluster, it",
          "is stored in etcd instead and applies to all nodes.",
        ].join(" "),
        querystring: putQuery,
        body: newBan,
        response: { 204: Type.Null({ description: "The ban is in effect." }) },
      },
    },
    async ({ body: { name: given, cause: kind, endsInSeconds = null }, query }, reply) => {
      const until = endsInSeconds === null ? null : clock.wallTime() + endsInSeconds * 1000;
      const path = broker.cluster === null ? banFileOf(files) : null;
      const ban = { kind, name: nameInTenant(kind, checkedName(kind, given, "body.name"), query.tenant), until };
      if (path === null) {
        await broker.changeClusterBans({ kind: "begin", ban });
      } else {
        await changingFile("bans_file", thread.call("putBan", { path, ban }));
        await broker.reload();
      }
      return reply.code(204).send();
    },
  );
  api.delete<{ Querystring: Static<typeof deleteQuery> }>(
    "/bans",
    {
      config: { role: "operator" },
      schema: {
        summary: "Remove a ban",
        querystring: deleteQuery,
        response: { 204: Type.Null({ description: "Removed." }) },
      },
    },
    async ({ query }, reply) => {
      const isEnded = await endBan(files, query.cause, nameInTenant(query.cause, query.name, query.tenant));
      if (!isEnded) throw new Problem("ban-not-found", `${query.name} is not banned`);
      return reply.code(204).send();
    },
  );
}

/** Removes the bans that apply only in one tenant. */
export async function endBansOfTenant(files: ConfiguredFiles, ofTenant: string): Promise<void> {
  for (let after: string | null = null; ;) {
    const page: ResultOf<"bans"> = await files.broker.call("bans", { tenant: ofTenant, after });
    for (const ban of page.items) await endBan(files, ban.cause, qualified(ofTenant, ban.name));
    if (page.next === null) return;
    after = page.next;
  }
}

async function endBan(files: ConfiguredFiles, kind: Static<typeof cause>, given: string): Promise<boolean> {
  const { broker, thread } = files;
  if (kind === "logins" || kind === "flapping") return broker.call("endBan", { name: given, cause: kind });
  const ban = { kind, name: checkedName(kind, given, "query.name") };
  const isInCluster = broker.cluster !== null;
  const wasOfCluster = isInCluster && (await broker.changeClusterBans({ kind: "end", ban }));
  // A cluster node may also have a local bans file.
  const path = isInCluster ? (files.control?.current.bans_file ?? null) : banFileOf(files);
  if (path === null || !(await changingFile("bans_file", thread.call("removeBan", { path, ban })))) return wasOfCluster;
  await broker.reload();
  return true;
}

/** @throws Problem if `bans_file` is not configured */
function banFileOf(files: ConfiguredFiles): string {
  const { bans_file: path } = configOf(files);
  if (path === null) throw notConfigured(missingSetting(files, "bans_file", "bans"));
  return path;
}

/** @throws Problem if an address is to be banned in one tenant: addresses are checked before the tenant is known */
function nameInTenant(kind: Static<typeof cause>, local: string, wanted: string | undefined): string {
  if (wanted === undefined || (kind !== "address" && kind !== "logins")) return qualified(wanted, local);
  throw wrongField("query.tenant", "no tenant, because the ban of an address applies in all tenants");
}

function checkedName(kind: BanKind, given: string, field: string): string {
  const known = banName(kind, given);
  if (known === null) throw wrongField(field, "an IP address, or a range such as 10.0.0.0/8");
  return known;
}
