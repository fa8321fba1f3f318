// Generates the broker's configuration and password file from the add-on options. Usage: prepare.mjs DATA SSL
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const [data = "", ssl = ""] = process.argv.slice(2);
const options = JSON.parse(readFileSync(join(data, "options.json"), "utf8"));
const { logins, certfile, keyfile, log_level } = options;

/** The only address from which Home Assistant forwards requests to the dashboard. */
const ingressAddress = process.env["INGRESS_ADDRESS"] ?? "172.30.32.2";

/** New installations spare the SD card. An installation that already has data keeps its stronger guarantee. */
function defaultDurability() {
  const file = join(data, "default-durability");
  if (!existsSync(file)) writeFileSync(file, existsSync(join(data, "broker")) ? "local" : "interval", { flush: true });
  return readFileSync(file, "utf8") === "interval" ? "interval" : "local";
}

/** Service accounts for Home Assistant and other add-ons. Their passwords are generated. */
function ownUsers() {
  const file = join(data, "own-users.json");
  if (!existsSync(file)) {
    const users = ["homeassistant", "addons"].map((username) => ({
      username,
      password: randomBytes(32).toString("base64url"),
    }));
    writeFileSync(file, JSON.stringify(users), { mode: 0o600 });
  }
  return JSON.parse(readFileSync(file, "utf8"));
}

const passwords = join(data, "passwords");
rmSync(passwords, { force: true });
const users = [...logins, ...ownUsers()];
for (const { username, password } of users) {
  const words = ["insert-password", "--create", "--path", passwords, "--username", username];
  execFileSync("akasa", words, { input: `${password}\n`, stdio: ["pipe", "ignore", "inherit"] });
}

const [cert_file, key_file] = [certfile, keyfile].map((name) => join(ssl, name));
const hasTls = existsSync(cert_file) && existsSync(key_file);
const config = {
  listeners: {
    mqtt: { addr: "0.0.0.0:1883" },
    ...(hasTls ? { mqtts: { addr: "0.0.0.0:8883", cert_file, key_file } } : {}),
    http: {
      addr: "0.0.0.0:8099",
      // The port is not published, but other add-ons can reach it.
      prometheus: false,
      allow_plaintext: true,
      trusted_proxies: [ingressAddress],
      frame_ancestors: ["self"],
      proxy_user_header: ["X-Remote-User-Name", "X-Remote-User-Id"],
      proxy_roles: [{ role: options.dashboard_role ?? "operator" }],
    },
  },
  auth: { enable: true, password_file: passwords },
  hooks: [
    { module: join(import.meta.dirname, "users.mjs"), options: { localUsers: users.map(({ username }) => username) } },
  ],
  durability: options.durability ?? defaultDurability(),
  data_dir: join(data, "broker"),
  log_level,
};
// JSON is valid YAML.
writeFileSync(join(data, "akasa.yaml"), `${JSON.stringify(config, null, 2)}\n`);
