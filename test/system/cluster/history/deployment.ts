// The users, access rules and API key with which the nodes of a history start.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeApiKey } from "../../../../src/admin/http/mod.ts";
import type { ConfigSettings } from "../../../../src/foundation/config/mod.ts";
import type { MachineSite } from "../../../kit/cluster-machines.ts";
import { freePorts } from "../../../kit/free-ports.ts";
import { passwordLine } from "../../access/password-file.ts";

/** A user that is only in the first files, and never part of a change. */
export const firstUser = { username: "first", password: "password" } as const;

/** A topic that the first access rules deny. */
export const secretTopic = "secret";

/** The configuration of all nodes. Clients without a user can still connect. */
export interface Deployment {
  /** Managed files are lost with the data directory. Deployed files are outside the disk that faults fill or erase. */
  readonly kind: "managed" | "deployed";
  readonly apiKey: string;
  /** `host:port` of each node's HTTP API. */
  readonly apis: readonly string[];
  readonly passwordFiles: readonly string[];
  readonly settingsOf: (machine: number) => ConfigSettings;
}

/** Writes the files of each node. @param folder the folder of the `ClusterMachines` */
export async function deploy({ machines }: MachineSite, folder: string, kind: Deployment["kind"]): Promise<Deployment> {
  const { key, line } = makeApiKey("history", "admin");
  const files = {
    passwords: `${passwordLine(firstUser.username, firstUser.password, "sha256")}\n`,
    "access.acl": `deny publish,subscribe ${secretTopic}\n`,
    "api-keys": `${line}\n`,
  };
  const pathOf = (machine: number, name = ""): string =>
    join(folder, kind === "managed" ? `${machine}/data/managed` : `files-${machine}`, name);
  for (const machine of machines.keys()) {
    mkdirSync(pathOf(machine), { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(pathOf(machine, name), text, { mode: 0o600 });
  }
  const ports = await freePorts(machines.length);
  const apis = machines.map(({ mqtt }, machine) => mqtt.replace(/\d+$/, `${ports[machine]}`));
  const settingsOf = (machine: number): ConfigSettings => {
    const auth = { enable: true, allow_anonymous: true };
    const mqtt = { addr: machines[machine]?.mqtt ?? "" };
    const http = { addr: apis[machine] ?? "", allow_plaintext: true };
    if (kind === "managed") return { managed_files: true, auth, listeners: { mqtt, http } };
    return {
      auth: { ...auth, password_file: pathOf(machine, "passwords") },
      acl: { file: pathOf(machine, "access.acl"), default: "allow" },
      listeners: { mqtt, http: { ...http, keys_file: pathOf(machine, "api-keys") } },
    };
  };
  return { kind, apiKey: key, apis, passwordFiles: apis.map((_, machine) => pathOf(machine, "passwords")), settingsOf };
}
