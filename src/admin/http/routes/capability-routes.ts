import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import { passwordFilesOf } from "../../../security/authentication/mod.ts";
import {
  clientListeners,
  installed,
  isLocal,
  isPackagedFile,
  parseListenerAddress,
} from "../../../foundation/config/mod.ts";
import type { ConfigControl } from "../config-control.ts";
import type { ConfiguredFiles } from "../files/configured-files.ts";
import { oneOf } from "../schemas/schema-types.ts";
import { endsAnonymousAccess, setupSteps } from "../setup-advice.ts";
import { backupObstacle } from "./backup-routes.ts";
import { hasOtherUsers, registerSourcesOf } from "../register/register-sources.ts";
import { trialCommands } from "../trial-commands.ts";

const features = ["users", "access", "bans", "apiKeys", "logins", "flows", "rules"] as const;

const step = Type.Object({
  action: oneOf(["add", "change", "environment"], {
    description: "Add or change a key in the file, or set a variable.",
  }),
  section: Type.String({ description: "The section that contains the key; empty at the top level." }),
  text: Type.String({ description: "`key: value`, or `VARIABLE=value`." }),
});

const SetupAdvice = Type.Object(
  {
    feature: oneOf(features),
    steps: Type.Array(step, { description: "The changes to the configuration. A restart follows." }),
    endsAnonymousAccess: Type.Boolean({ description: "After the steps, clients have to authenticate." }),
  },
  { $id: "SetupAdvice" },
);

const Capabilities = Type.Object(
  {
    authenticators: Type.Array(Type.String(), { description: "The authenticators that have a password file." }),
    otherUsers: Type.Optional(
      Type.Boolean({ description: "There is a device CA, or the configuration declares users." }),
    ),
    access: Type.Boolean({ description: "acl.file is set." }),
    bans: Type.Boolean({ description: "Bans can be added: bans_file is set, or the node is in a cluster." }),
    apiKeys: Type.Boolean({ description: "listeners.http.keys_file is set." }),
    logins: Type.Boolean({ description: "listeners.http.users_file is set." }),
    backup: Type.Boolean({ description: "This node stores data." }),
    advice: Type.Optional(
      Type.Array(Type.Ref("SetupAdvice"), { description: "For admins: how to enable each missing feature." }),
    ),
    trialCommands: Type.Optional(
      Type.Array(Type.String(), { description: "For admins: shell commands that send and receive a first message." }),
    ),
    initCommand: Type.Optional(
      Type.String({ description: "For admins: the command that writes a first configuration." }),
    ),
  },
  { $id: "Capabilities" },
);

/** Registers the /capabilities route, with which a client can avoid requests that can only fail. */
export function addCapabilityRoutes(api: FastifyInstance, { broker, control }: ConfiguredFiles): void {
  for (const schema of [SetupAdvice, Capabilities]) api.addSchema(schema);
  api.get(
    "/capabilities",
    {
      config: { role: "viewer" },
      schema: {
        summary: "Get what the configuration lets the API manage",
        response: { 200: Type.Ref("Capabilities") },
      },
    },
    async ({ owner }): Promise<Static<typeof Capabilities>> => {
      const config = control?.current;
      const capabilities = {
        authenticators: config === undefined ? [] : [...passwordFilesOf(config).keys()],
        ...(config !== undefined && hasOtherUsers(registerSourcesOf(config)) ? { otherUsers: true } : {}),
        access: typeof config?.acl.file === "string",
        bans: broker.cluster !== null || typeof config?.bans_file === "string",
        apiKeys: typeof config?.listeners.http?.keys_file === "string",
        logins: typeof config?.listeners.http?.users_file === "string",
        backup: config !== undefined && backupObstacle(config, broker) === null,
      };
      if (control === null || owner?.role !== "admin") return capabilities;
      const { flows_dir, rules_dir } = control.current;
      const users = capabilities.authenticators.length > 0;
      const has = { ...capabilities, users, flows: flows_dir !== null, rules: rules_dir !== null };
      const advice = features
        .filter((feature) => !has[feature])
        .map((feature) => ({
          feature,
          steps: setupSteps(control, feature),
          endsAnonymousAccess: endsAnonymousAccess(control, feature),
        }));
      return {
        ...capabilities,
        advice,
        trialCommands: await trialCommands(control.current, broker),
        ...initCommandOf(control),
      };
    },
  );
}

/** `akasa init` is the next step for a broker on loopback that has no configuration file, or the package's file. */
function initCommandOf({ current, file }: ConfigControl): { readonly initCommand?: string } {
  const addresses = clientListeners(current.listeners).map(({ settings }) => parseListenerAddress(settings.addr));
  if (addresses.some((address) => address !== null && !isLocal(address))) return {};
  if (file === null) return { initCommand: "akasa init" };
  return file === installed.file && isPackagedFile(file) ? { initCommand: "sudo akasa init --service" } : {};
}
