// The routes behind `akasa cluster token`, `replace-keys` and `akasa ca update`. A token gives access to the CAs' keys,
// so no API key can use these routes: they are for commands on the node's machine, which can read those keys anyway.

import type { FastifyInstance, FastifyRequest } from "fastify";
import { Type } from "typebox";
import { AkasaError, pause } from "../../../foundation/base/mod.ts";
import { clusterCaFolderOf, usesClusterCa } from "../../../foundation/config/mod.ts";
import { ClusterNames, type NameChanges, readAuthority } from "../../../network/ca/mod.ts";
import { localOwner } from "../auth/local-commands.ts";
import { type ConfiguredFiles, configOf, notConfigured } from "../files/configured-files.ts";
import { formatJoinToken } from "../join/join-protocol.ts";
import { JoinTokens } from "../join/join-tokens.ts";
import { Problem } from "../problem.ts";

/** How long a change of the names waits for the running nodes. */
const confirmation = { milliseconds: 15_000, pollMilliseconds: 200 } as const;

/** Registers the routes. */
export function addClusterCaRoutes(api: FastifyInstance, files: ConfiguredFiles): void {
  const { broker, clock } = files;
  const clusterFilesFor = (owner: FastifyRequest["owner"]): NonNullable<typeof broker.clusterFiles> => {
    if (owner !== localOwner) throw new Problem("not-allowed", "only a command on the broker's machine can do this");
    const { clusterFiles = null } = broker;
    if (clusterFiles === null) throw new Problem("no-cluster", "stop the broker, and run akasa cluster init first");
    return clusterFiles;
  };
  const lifetime = Type.Object({ lifetimeSeconds: Type.Integer({ minimum: 1, maximum: 604_800 }) });
  api.post<{ Body: { readonly lifetimeSeconds: number } }>(
    "/cluster/tokens",
    { config: { role: "admin" }, schema: { hide: true, body: lifetime } },
    async ({ owner, body }) => {
      const { sharedText } = clusterFilesFor(owner);
      const config = configOf(files);
      if (!usesClusterCa(config))
        throw notConfigured("tokens need a cluster from akasa cluster init; add a node with akasa cluster join NODE");
      const { certificate: ca, key } = readAuthority(clusterCaFolderOf(config.data_dir));
      const tokens = new JoinTokens(sharedText, key, clock);
      const { secret, expiresAt } = await tokens.create(body.lifetimeSeconds).catch(withoutQuorum);
      const expires = new Date(expiresAt).toISOString();
      return { token: formatJoinToken({ secret, ca }), member: broker.cluster?.node, expires };
    },
  );
  api.post("/cluster/keys", { config: { role: "admin" }, schema: { hide: true } }, async ({ owner }, reply) => {
    const { keys } = clusterFilesFor(owner);
    if (keys === null) throw notConfigured("only a cluster from akasa cluster init replaces its keys; use your own CA");
    await keys.begin().catch(withoutQuorum);
    return reply.code(202).send();
  });
  const list = Type.Array(Type.String({ maxLength: 253 }), { maxItems: 200 });
  api.post<{ Body: NameChanges }>(
    "/cluster/server-names",
    { config: { role: "admin" }, schema: { hide: true, body: Type.Object({ added: list, removed: list }) } },
    async ({ owner, body }) => {
      const names = new ClusterNames(clusterFilesFor(owner).sharedText);
      await names.change(body).catch(withoutQuorum);
      for (const until = clock.now() + confirmation.milliseconds; ;) {
        await pause(clock, confirmation.pollMilliseconds);
        const { appliedOn } = await names.read().catch(withoutQuorum);
        const missing = broker.cluster?.nodes.filter(({ name }) => !appliedOn.includes(name)) ?? [];
        if (clock.now() > until || missing.every(({ state }) => state === "gone"))
          return { unapplied: missing.map(({ name }) => name).filter((name) => name !== broker.cluster?.node) };
      }
    },
  );
}

function withoutQuorum(error: unknown): never {
  throw error instanceof AkasaError
    ? error
    : new Problem("store-unavailable", "etcd has no quorum; repeat the command");
}
