// The two brokers of the client suite: Akasa as `akasa init` configures it, and mosquitto as the control.
import { writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { freePort } from "../kit/free-ports.ts";
import { startMosquitto } from "../kit/mosquitto.ts";
import { mosquittoPasswd } from "../kit/real-clients.ts";
import { transportUnderTest } from "../kit/transport-under-test.ts";
import { onLoopback } from "../system/listeners/acme-init.ts";
import { MqttJs } from "../system/kit/mqttjs-client.ts";
import { scenario } from "../system/kit/scenario.ts";
import { UserFolder } from "../system/kit/user-folder.ts";

/** How a client reaches a broker on 127.0.0.1. */
export interface Login {
  readonly ports: { readonly mqtt: number; readonly mqtts: number; readonly wss: number };
  readonly caFile: string;
  readonly username: string;
  readonly password: string;
}

/** A running broker. */
export interface Target extends Login {
  /** The other end of the exchange: MQTT.js without TLS. */
  readonly device: MqttJs;
  /** For the client's files. */
  readonly folder: string;
}

/** Includes the first installation of a client. */
export const patience: { readonly within: number } = { within: 900_000 };

const username = "client";

/** Declares a test for Akasa and for mosquitto, which gets the certificate and password from `akasa init`. */
export function onBothBrokers(name: string, body: (target: Target) => Promise<void>): void {
  for (const [broker, start] of Object.entries({ Akasa: akasa, mosquitto })) {
    const test = async (): Promise<void> => {
      await using stack = new AsyncDisposableStack();
      const folder = stack.use(new UserFolder());
      const created = await folder.akasa("init", "--json", "--user", username, ...onLoopback, "--mqtts-port", "0");
      const {
        caFile,
        user: { password },
      } = JSON.parse(created) as { caFile: string; user: { password: string } };
      const ports = await start(stack, folder, password);
      const device = stack.use(
        await MqttJs.connected({ host: "127.0.0.1", port: ports.mqtt }, 4, { username, password }),
      );
      await body({ ports, caFile, username, password, device, folder: folder.path });
    };
    scenario(`${broker}: ${name}`, test, patience);
  }
}

async function akasa(stack: AsyncDisposableStack, folder: UserFolder): Promise<Login["ports"]> {
  const { transport } = transportUnderTest();
  const variables = transport === undefined ? [] : [`AKASA_TRANSPORT=${transport}`];
  const broker = stack.use(await folder.start(["--config", "akasa.yaml"], variables));
  return { mqtt: broker.port, mqtts: await broker.portOf("mqtts"), wss: await broker.portOf("wss") };
}

async function mosquitto(stack: AsyncDisposableStack, { path }: UserFolder, password: string): Promise<Login["ports"]> {
  const passwords = join(path, "passwords");
  writeFileSync(passwords, `${username}:${password}\n`, { mode: 0o600 });
  await mosquittoPasswd(["-U", passwords]).finished;
  const [mqtts, wss] = [await freePort(), await freePort()];
  const server = join(path, "akasa-data/managed/tls/server");
  const tls = [`certfile ${server}.crt`, `keyfile ${server}.key`];
  const broker = await startMosquitto([
    `user ${userInfo().username}`,
    `password_file ${passwords}`,
    `listener ${mqtts} 127.0.0.1`,
    ...tls,
    `listener ${wss} 127.0.0.1`,
    "protocol websockets",
    "socket_domain ipv4",
    ...tls,
  ]);
  stack.defer(() => broker.stop());
  return { mqtt: broker.port, mqtts, wss };
}
