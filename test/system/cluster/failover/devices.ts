// MQTT.js, Paho and mosquitto clients that know only the floating address, and are never restarted. They keep their
// default protocol version, Keep Alive and reconnect settings.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Writable } from "node:stream";
import { connect, connectAsync, type IClientOptions, type MqttClient } from "mqtt";
import { systemClock } from "../../../../src/foundation/base/mod.ts";
import { floatingAddress } from "./machine.ts";
import { until } from "./until.ts";

/** What a client needs to connect as the user `device`. */
export interface Login {
  readonly caFile: string;
  readonly password: string;
}

function optionsOf({ caFile, password }: Login): IClientOptions {
  return {
    protocol: "mqtts",
    host: floatingAddress,
    port: 8883,
    ca: readFileSync(caFile),
    username: "device",
    password,
  };
}

/** Connects a client that does not reconnect. */
export async function connectOnce(login: Login, options: IClientOptions): Promise<MqttClient> {
  const all = { ...optionsOf(login), reconnectPeriod: 0, connectTimeout: 6000, ...options };
  return (await connectAsync(`mqtts://${all.host}:8883`, all, false)).on("error", () => {});
}

/** The will that the subscribers know as `t/will NAME`. */
export function willOf(name: string): NonNullable<IClientOptions["will"]> {
  return { topic: "t/will", payload: Buffer.from(name), qos: 1, retain: false };
}

/** Publishes the lines of its input, and prints in the formats of `mosquitto_pub -d` and `mosquitto_sub -v`. */
const pahoDevice = `
import sys
import paho.mqtt.client as mqtt
host, ca, password, name = sys.argv[1:]
persistent = name.endswith("persistent")
client = mqtt.Client(name, clean_session=not persistent)
client.tls_set(ca)
client.username_pw_set("device", password)
client.will_set("t/will", name, 1)
client.on_publish = lambda client, data, mid: print("received PUBACK (Mid: %d" % mid)
client.on_message = lambda client, data, message: print(message.topic, message.payload.decode())
client.connect(host, 8883)
client.loop_start()
for line in sys.stdin: client.publish("t/" + name, line.strip(), 1)
`;

/** The sessions that subscribe to `t/#` on the single broker. Their clients never subscribe again. */
export const subscribers: readonly string[] = ["mqttjs-persistent", "paho-persistent", "mosquitto-sub"];

/** Publishes rising numbers at QoS 1, and checks that each subscriber receives all acknowledged numbers. */
export class Devices {
  /** Messages as `topic payload`. */
  readonly acknowledged: Set<string> = new Set();
  /** While this is true, the publishers stay connected, but send nothing. */
  isIdle = false;
  intervalMilliseconds = 250;
  readonly #received = new Map(subscribers.map((name) => [name, new Set<string>()]));
  readonly #publishers = new Map<string, (payload: string) => void>();
  readonly #newest = new Map<string, number>();
  #sent = 0;

  /** @param idleKeepAlive seconds for mosquitto_sub, which notices a dead connection only when it sends PINGREQ */
  constructor(login: Login, idleKeepAlive: string) {
    for (const kind of ["clean", "persistent"]) {
      this.#startMqttJs(`mqttjs-${kind}`, { ...optionsOf(login), clean: kind === "clean" });
      const argv = ["-u", "-c", pahoDevice, floatingAddress, login.caFile, login.password, `paho-${kind}`];
      const input = this.#start(`paho-${kind}`, "/usr/bin/python3", argv);
      this.#publishers.set(`paho-${kind}`, (payload) => void input.write(`${payload}\n`));
    }
    const mosquitto = (name: string, argv: readonly string[]): Writable => {
      const address = ["-h", floatingAddress, "--cafile", login.caFile, "-u", "device", "-P", login.password];
      const session = ["-i", name, "-q", "1", "--will-topic", "t/will", "--will-payload", name, "--will-qos", "1"];
      return this.#start(name, "stdbuf", ["-oL", name.replace("-", "_"), ...address, ...session, ...argv]);
    };
    mosquitto("mosquitto-sub", ["-c", "-v", "-t", "unused", "-k", idleKeepAlive]);
    const input = mosquitto("mosquitto-pub", ["-d", "-l", "-t", "t/mosquitto-pub"]);
    this.#publishers.set("mosquitto-pub", (payload) => void input.write(`${payload}\n`));
    this.#publishNext();
  }

  /** Returns the devices whose wills have arrived since the last call. */
  takeWills(): string[] {
    const [received] = this.#received.values();
    return [...this.#publishers.keys(), "mosquitto-sub"].filter((name) => received?.delete(`t/will ${name}`) === true);
  }

  /** Resolves when each publisher has an acknowledgement for a new message. */
  async expectPublishing(): Promise<void> {
    const sent = this.#sent;
    for (const name of this.#publishers.keys())
      await until(`${name} publishes again`, () => (this.#newest.get(name) ?? 0) > sent);
  }

  /** Resolves when the latest message of each publisher is acknowledged. */
  async expectAcknowledged(): Promise<void> {
    for (const name of this.#publishers.keys())
      await until(`${name} has its acknowledgements`, () => this.acknowledged.has(`t/${name} ${this.#sent}`));
  }

  /** Resolves when each subscriber has the messages. Default: all that have been acknowledged. */
  async expectDelivered(messages: readonly string[] = [...this.acknowledged]): Promise<void> {
    for (const [name, received] of this.#received) {
      await until(`${name} receives all messages`, () => {
        const missing = messages.filter((message) => !received.has(message));
        return missing.length === 0 || assert.fail(`${missing.length} are missing, first ${missing[0]}`);
      });
    }
  }

  #publishNext(): void {
    systemClock.after(this.intervalMilliseconds, () => this.#publishNext());
    if (this.isIdle) return;
    this.#sent++;
    for (const publish of this.#publishers.values()) publish(`${this.#sent}`);
  }

  #onAcknowledged(name: string, payload: string): void {
    this.acknowledged.add(`t/${name} ${payload}`);
    this.#newest.set(name, Number(payload));
  }

  #startMqttJs(name: string, options: IClientOptions): void {
    const client = connect({ ...options, clientId: name, will: willOf(name) }).on("error", () => {});
    client.on("message", (topic, payload) => this.#received.get(name)?.add(`${topic} ${String(payload)}`));
    this.#publishers.set(name, (payload) => {
      client.publish(`t/${name}`, payload, { qos: 1 }, (error) => {
        if (!error) this.#onAcknowledged(name, payload);
      });
    });
  }

  #start(name: string, program: string, argv: readonly string[]): Writable {
    const child = spawn(program, argv, { stdio: "pipe" });
    let lastError = "";
    createInterface(child.stderr).on("line", (line) => (lastError = line));
    child.on("close", (code) => assert.fail(`${name} exited with ${code}: ${lastError}`));
    createInterface(child.stdout).on("line", (line) => {
      // The publishers use packet identifiers only for their messages, so identifier and payload are equal.
      const packetId = /received PUBACK \(Mid: (\d+)/.exec(line)?.[1];
      if (packetId === undefined) this.#received.get(name)?.add(line);
      else this.#onAcknowledged(name, packetId);
    });
    return child.stdin;
  }
}
