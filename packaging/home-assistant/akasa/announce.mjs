// Registers the broker with Home Assistant's service discovery once it is ready. Usage: announce.mjs DATA
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";

const [data = ""] = process.argv.slice(2);
const supervisor = process.env["SUPERVISOR_URL"] ?? "http://supervisor";

const headers = { authorization: `Bearer ${process.env["SUPERVISOR_TOKEN"]}`, "content-type": "application/json" };

async function register(path, content) {
  const { ok, status } = await fetch(`${supervisor}${path}`, {
    method: "POST",
    headers,
    body: JSON.stringify(content),
  });
  if (!ok) process.stderr.write(`akasa: Home Assistant rejected ${path} with status ${status}\n`);
}

const isReady = () => spawnSync("akasa", ["health", "--config", join(data, "akasa.yaml")]).status === 0;
for (let tries = 0; tries < 300 && !isReady(); tries++) await setTimeout(1000);

const [homeAssistant, others] = JSON.parse(readFileSync(join(data, "own-users.json"), "utf8"));
const address = { host: hostname(), port: 1883, ssl: false, protocol: "3.1.1" };
await register("/discovery", { service: "mqtt", config: { ...address, ...homeAssistant } });
// The Supervisor rejects a registration while an earlier one exists. Without one, the deletion fails harmlessly.
await fetch(`${supervisor}/services/mqtt`, { method: "DELETE", headers });
await register("/services/mqtt", { ...address, ...others });
