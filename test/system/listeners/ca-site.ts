import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { IClientOptions } from "mqtt";
import { mosquittoPub } from "../../kit/mod.ts";
import { onLoopback } from "./acme-init.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { CommandFolder } from "../kit/command-folder.ts";

const host = "127.0.0.1";
const init = ["init", ...onLoopback, "--mqtts-port", "0", "--mutual-tls"];
const template = new CommandFolder();
let initialized: Promise<string> | undefined;

/** A folder with a broker that requires device certificates. */
export class Site extends CommandFolder {
  constructor(processes: "shared" | "separate" = "separate") {
    super(processes);
  }

  /** Copies the result of one `akasa init`, whose RSA keys are slow to generate. */
  async init(): Promise<void> {
    await (initialized ??= template.akasa(...init));
    cpSync(template.path, this.path, { recursive: true });
  }

  at(file: string): string {
    return join(this.path, file);
  }

  read(file: string): string {
    return readFileSync(this.at(file), "utf8");
  }

  openssl(line: string): string {
    const { stdout, stderr } = spawnSync("openssl", line.split(" "), { cwd: this.path, encoding: "utf8", input: "" });
    return stdout + stderr;
  }

  device(port: number, name: string, options: IClientOptions = {}): Promise<MqttJs> {
    const own = { cert: this.read(`devices/${name}.crt`), key: this.read(`devices/${name}.key`) };
    return MqttJs.connected({ host, port }, 5, {
      protocol: "mqtts",
      ca: this.read("akasa-ca.crt"),
      ...own,
      ...options,
    });
  }

  async publishes(port: number, base: string): Promise<boolean> {
    const files = [
      "--cafile",
      this.at("akasa-ca.crt"),
      "--cert",
      this.at(`${base}.crt`),
      "--key",
      this.at(`${base}.key`),
    ];
    const argv = [...`-h ${host} -p ${port} -t t -q 1 -m ${base}`.split(" "), ...files];
    return (await mosquittoPub(argv).finished).exitCode === 0;
  }

  async refuses(problem: RegExp, ...argv: readonly string[]): Promise<void> {
    const { exitCode, errors } = await this.attempt(...argv);
    assert.match(errors, problem);
    assert.notEqual(exitCode, 0);
  }
}
