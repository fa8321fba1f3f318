import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { ConfiguredFiles } from "../files/configured-files.ts";
import { backupObstacle } from "./backup-routes.ts";
import { passwordFilesOf } from "./user-routes.ts";

const Capabilities = Type.Object(
  {
    authenticators: Type.Array(Type.String(), { description: "The authenticators that have a password file." }),
    access: Type.Boolean({ description: "acl.file is set." }),
    bans: Type.Boolean({ description: "Bans can be added: bans_file is set, or the node is in a cluster." }),
    apiKeys: Type.Boolean({ description: "listeners.http.keys_file is set." }),
    logins: Type.Boolean({ description: "listeners.http.users_file is set." }),
    backup: Type.Boolean({ description: "This node stores data." }),
  },
  { $id: "Capabilities" },
);

/** Registers the /capabilities route, with which a client can avoid requests that can only fail. */
export function addCapabilityRoutes(api: FastifyInstance, { broker, control }: ConfiguredFiles): void {
  api.addSchema(Capabilities);
  api.get(
    "/capabilities",
    {
      config: { role: "viewer" },
      schema: {
        summary: "Get what the configuration lets the API manage",
        response: { 200: Type.Ref("Capabilities") },
      },
    },
    async (): Promise<Static<typeof Capabilities>> => {
      const config = control?.current;
      return {
        authenticators: config === undefined ? [] : [...passwordFilesOf(config).keys()],
        access: typeof config?.acl.file === "string",
        bans: broker.cluster !== null || typeof config?.bans_file === "string",
        apiKeys: typeof config?.listeners.http?.keys_file === "string",
        logins: typeof config?.listeners.http?.users_file === "string",
        backup: config !== undefined && backupObstacle(config, broker) === null,
      };
    },
  );
}
