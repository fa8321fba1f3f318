import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { startBroker } from "../../../src/server/broker/mod.ts";
import { loadConfig } from "../../../src/foundation/config/mod.ts";
import { silentLogger } from "../../../src/foundation/base/mod.ts";
import { ConfigReload, readConfigOf } from "../../../src/admin/daemon/mod.ts";
import { type ApiSchemas, startLocalApi } from "../../../src/admin/http/mod.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { scenario } from "../kit/scenario.ts";

type Advice = ApiSchemas["SetupAdvice"];
type Request = (line: string, body?: object) => Promise<Response>;

/** A configuration file, or null for none, and the broker's environment. */
interface Setup {
  readonly text: string | null;
  readonly env: Readonly<Record<string, string>>;
}

const uses: Readonly<Record<Advice["feature"], readonly [line: string, body: object]>> = {
  users: ["PUT users/ann", { password: "secret" }],
  access: ["POST access/rules", { effect: "deny", actions: ["publish"], topic: "secret" }],
  bans: ["PUT bans", { name: "mallory", cause: "client" }],
  apiKeys: ["POST api-keys", { name: "grafana", role: "viewer" }],
  logins: ["POST logins", { name: "ann", role: "admin", password: "a long password" }],
  flows: ["POST flows", { name: "copy", values: { from: ["in"], to: { topic: "'out'" } } }],
  rules: ["POST rules", { name: "guard", text: "refuse_unless: topic != 'old'\n" }],
};

const mqtt = 'listeners:\n  mqtt: { addr: "127.0.0.1:0" }\n';
const onFreePorts = { AKASA_LISTENERS_MQTT_ADDR: "127.0.0.1:0" };
const all = Object.keys(uses);
const setups: Readonly<Record<string, readonly [Setup, features: readonly string[]]>> = {
  "a minimal file": [{ text: mqtt, env: {} }, all],
  "a file that turns features off": [
    { text: `${mqtt}auth:\n  enable: false\nmanaged_files: false\nflows_dir: null\n`, env: {} },
    ["users", "flows"],
  ],
  "a file with another authenticator": [
    { text: `${mqtt}auth:\n  enable: true\nauthenticators: [{ client_certificate: {} }]\n`, env: {} },
    ["users"],
  ],
  "a broker in memory without a file": [
    { text: null, env: { ...onFreePorts, AKASA_DURABILITY: "memory" } },
    ["users", "apiKeys", "rules"],
  ],
};

/** Does exactly what the steps say. */
function follow(setup: Setup, { steps }: Advice): Setup {
  return steps.reduce(({ text, env }, step): Setup => {
    const [name = "", value = ""] = step.text.split("=");
    if (step.action === "environment") return { text, env: { ...env, [name]: value } };
    assert.ok(text !== null, "there is no file to edit");
    if (step.action === "change")
      return { env, text: text.replace(new RegExp(`${step.text.split(":")[0]}:.*`), step.text) };
    const heading = `${step.section}:\n`;
    return {
      env,
      text: step.section === "" ? `${text}${step.text}\n` : text.replace(heading, `${heading}  ${step.text}\n`),
    };
  }, setup);
}

/** Serves the API as for a local command, so that the port of the advice need not be free. */
async function withBroker<Result>(
  folder: string,
  { text, env }: Setup,
  run: (request: Request) => Promise<Result>,
): Promise<Result> {
  const file = text === null ? undefined : join(folder, "akasa.yaml");
  if (file !== undefined) writeFileSync(file, text ?? "");
  const source = { file, env: { ...env, AKASA_DATA_DIR: join(folder, "data") }, hasStartDefaults: true };
  const started = loadConfig(source);
  await using resources = new AsyncDisposableStack();
  const broker = resources.use(await startBroker(started.config));
  const load = (): Promise<ReturnType<typeof readConfigOf>> => Promise.resolve(readConfigOf(started.config));
  const control = new ConfigReload({ broker, source, started, load, logger: silentLogger, setLevel: () => {} });
  const api = await startLocalApi({ broker, control, nodeId: "n", version: "1" });
  resources.defer(() => api.stop());
  const server = createServer((socket) => {
    resources.defer(() => void socket.destroy());
    api.serveLocal(socket);
  });
  resources.defer(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return await run((line, body) => {
    const [method = "", path = ""] = line.split(" ");
    const content = body && { headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    return fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/api/v1/${path}`, { method, ...content });
  });
}

for (const [name, [setup, features]] of Object.entries(setups)) {
  scenario(
    `each piece of advice for ${name} enables its feature`,
    async () => {
      const folder = temporaryFolder("advice");
      const pieces = await withBroker(folder, setup, async (request) => {
        const { advice = [] } = (await (await request("GET capabilities")).json()) as ApiSchemas["Capabilities"];
        for (const { feature, steps } of advice) {
          const { detail } = (await (await request(...uses[feature])).json()) as ApiSchemas["Problem"];
          for (const { text } of steps) assert.ok(detail.includes(`\`${text}\``), detail);
        }
        return advice.filter(({ feature }) => features.includes(feature));
      });
      assert.equal(pieces.length, features.length);
      for (const advice of pieces) {
        await withBroker(folder, follow(setup, advice), async (request) => {
          const response = await request(...uses[advice.feature]);
          assert.ok(response.ok, `${advice.feature}: ${await response.text()}`);
        });
      }
    },
    { within: 300_000 },
  );
}
