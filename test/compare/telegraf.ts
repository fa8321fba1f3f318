import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import type { RealClient } from "../kit/real-clients.ts";
import { SkipTest } from "../kit/skip-test.ts";
import { temporaryFolder } from "../kit/temporary-folder.ts";
import { runIn } from "./brokers.ts";
import { Reader } from "./device.ts";
import type { Scene } from "./scene.ts";

/** Telegraf, and a database that records what Telegraf writes. */
export class Telegraf extends Reader implements AsyncDisposable {
  isDatabaseDown = false;
  #program: RealClient | null = null;
  readonly #database = createServer((request, response) => {
    const store = (body: string): void => {
      if (!this.isDatabaseDown) this.record(body);
      response.writeHead(this.isDatabaseDown ? 503 : 204).end();
    };
    text(request).then(store, () => response.destroy());
  });

  async start({ broker, prefix }: Scene, settings: readonly string[] = []): Promise<void> {
    if (!(process.env["PATH"] ?? "").split(delimiter).some((path) => existsSync(join(path, "telegraf"))))
      throw new SkipTest("telegraf is not in PATH");
    await once(this.#database.listen(0, "127.0.0.1"), "listening");
    const folder = temporaryFolder("telegraf");
    const lines = [
      "[[outputs.http]]",
      `url = "http://127.0.0.1:${(this.#database.address() as AddressInfo).port}"`,
      "[[inputs.mqtt_consumer]]",
      `servers = ["tcp://127.0.0.1:${broker.port}"]`,
      `topics = ["${prefix}/plant/#"]`,
      ...settings,
    ];
    writeFileSync(join(folder, "telegraf.conf"), lines.join("\n"));
    this.#program = runIn(folder, ["telegraf", "--config", "telegraf.conf"]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#program?.stop("SIGKILL");
    this.#database.close();
  }
}
