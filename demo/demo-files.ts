import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { generateUsers } from "../src/security/authentication/mod.ts";
import { makeApiKey, type Role, roles } from "../src/admin/http/mod.ts";
import { scene, type UserName, userNames } from "./scene.ts";

/** The configuration file of a demo, and the credentials that were generated for it. */
export interface DemoFiles {
  readonly configFile: string;
  /** An API key for each role. */
  readonly keys: Readonly<Record<Role, string>>;
  /** The passwords of the dashboard logins, which are named after their roles. */
  readonly logins: Readonly<Record<Role, string>>;
  /** The passwords of the MQTT users. */
  readonly passwords: Readonly<Record<UserName, string>>;
}

/** The parts of the configuration that vary. */
export interface DemoSettings {
  readonly mqttPort: number;
  readonly httpPort: number;
  /** Top-level configuration keys to add or replace. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** Keys to add to `listeners.http`. */
  readonly http: Readonly<Record<string, unknown>>;
}

const accessRules = `# The first rule that matches a request decides.

# Guests see the house, but not the state of the alarm system.
deny  receive    home/alarm/#   user=guest
allow subscribe  home/#         user=guest

allow all        devices/%c/#   user=device
allow all        factory/#      user=factory
allow all        spBv1.0/#      user=factory
allow all        home/#         user=home user=thermostat
allow all        zigbee2mqtt/#  user=home
allow all        tablets/#      user=home user=tablet
allow subscribe  home/#         user=tablet
allow all        #              user=demo
allow subscribe  $stream/#      user=factory user=demo
allow subscribe  $queue/#       user=factory user=demo
`;

const flow = `from: ["${scene.flow.filter}"]
steps:
  - where: payload.celsius > 20
to:
  connection: ${scene.flow.connection}
  line: '{"line": levels[1], "machine": levels[2], "celsius": payload.celsius, "at": at}'
`;

const rule = `filter: "${scene.flow.filter}"
refuse_unless: payload.celsius > -50 && payload.celsius < 500
reason: implausible temperature
`;

/** Writes a complete configuration into an empty folder. Every path in it stays inside that folder. */
export function writeDemoFiles(folder: string, { mqttPort, httpPort, settings, http }: DemoSettings): DemoFiles {
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return join(folder, name);
  };
  mkdirSync(join(folder, "flows/connections"), { recursive: true });
  mkdirSync(join(folder, "rules"));
  write(`flows/connections/${scene.flow.connection}.yaml`, "file: { directory: ../archive }\n");
  write(`flows/${scene.flow.name}.yaml`, flow);
  write(`rules/${scene.rule.name}.yaml`, rule);
  const keys = roles.map((role) => ({ role, ...makeApiKey(`demo-${role}`, role) }));
  const [passwordFile, loginFile] = [join(folder, "passwords"), join(folder, "dashboard-users")];
  const config = {
    node_id: "demo",
    listeners: {
      mqtt: { addr: `127.0.0.1:${mqttPort}` },
      http: {
        addr: `127.0.0.1:${httpPort}`,
        keys_file: write("api-keys", keys.map(({ line }) => `${line}\n`).join("")),
        users_file: loginFile,
        ...http,
      },
    },
    auth: { enable: true, password_file: passwordFile },
    acl: { file: write("access.acl", accessRules) },
    bans_file: join(folder, "bans"),
    data_dir: join(folder, "data"),
    flows_dir: join(folder, "flows"),
    rules_dir: join(folder, "rules"),
    streams: { [scene.stream.name]: { filter: scene.stream.filter, max_age_seconds: 86_400, max_bytes: 5_000_000 } },
    queues: {
      [scene.queue.name]: {
        filter: scene.queue.topic,
        max_attempts: 3,
        retry_delay_seconds: 0,
        min_worker_qos: 1,
        max_messages: 1000,
      },
    },
    ...settings,
  };
  return {
    configFile: write("akasa.yaml", stringify(config)),
    keys: Object.fromEntries(keys.map(({ role, key }) => [role, key])) as Record<Role, string>,
    logins: writeUsers(loginFile, roles, (role) => `${role}:${role}`),
    passwords: writeUsers(passwordFile, userNames, (name) => name),
  };
}

/** Generated secrets have a fast hash, so hundreds of clients can log in within a second. */
function writeUsers<Name extends string>(
  path: string,
  names: readonly Name[],
  userNameOf: (name: Name) => string,
): Record<Name, string> {
  const users = names.map((name) => ({ userName: userNameOf(name) }));
  const result = generateUsers(path, { users, overwrite: false, mode: "create" });
  if (!result.ok) throw new Error(`${path} already has the user ${result.existing}`);
  return Object.fromEntries(names.map((name, index) => [name, result.users[index]?.secret])) as Record<Name, string>;
}
