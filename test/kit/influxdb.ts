import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { freePort } from "./free-ports.ts";
import { ServerCertificate } from "./server-certificate.ts";
import { ServerProcess } from "./server-process.ts";
import { SkipTest } from "./skip-test.ts";
import type { SmallDisk } from "./small-disk.ts";
import { temporaryFolder } from "./temporary-folder.ts";
import type { TestAuthority, TestCertificate } from "./test-certificates.ts";

const program = "/usr/bin/influxd";

/** An InfluxDB 1 of our own, on a free loopback port, with TLS, a database `plant` and its user `akasa`. */
export class Influxdb implements AsyncDisposable {
  readonly url: string;
  readonly #folder: string;
  readonly #server: ServerProcess;
  readonly #certificate: ServerCertificate;

  private constructor(folder: string, url: string, server: ServerProcess, certificate: ServerCertificate) {
    this.#folder = folder;
    this.url = url;
    this.#server = server;
    this.#certificate = certificate;
  }

  /** @param folder for its data */
  static async start(authority: TestAuthority, folder: string = temporaryFolder("influxdb")): Promise<Influxdb> {
    if (!existsSync(program)) throw new SkipTest(`${program} is not installed (Debian package influxdb)`);
    await mkdir(folder, { recursive: true });
    const port = await freePort();
    const file = join(folder, "influxdb.conf");
    const certificate = new ServerCertificate(authority, folder);
    const { certFile, keyFile } = certificate;
    const lines = [
      "reporting-disabled = true",
      `bind-address = "127.0.0.1:0"`,
      `[meta]\ndir = "${folder}/meta"`,
      `[data]\ndir = "${folder}/data"\nwal-dir = "${folder}/wal"`,
      // It writes there by itself.
      `[monitor]\nstore-enabled = false`,
      `[http]\nbind-address = "127.0.0.1:${port}"\nauth-enabled = true`,
      `https-enabled = true\nhttps-certificate = "${certFile}"\nhttps-private-key = "${keyFile}"`,
    ];
    await writeFile(file, `${lines.join("\n")}\n`);
    const server = new ServerProcess({ program, argv: ["-config", file], ready: /Listening for signals/ });
    await server.run();
    const influxdb = new Influxdb(folder, `https://127.0.0.1:${port}`, server, certificate);
    await influxdb.query("CREATE USER akasa WITH PASSWORD 'secret' WITH ALL PRIVILEGES");
    await influxdb.query("CREATE DATABASE plant");
    return influxdb;
  }

  run(): Promise<void> {
    return this.#server.run();
  }

  kill(): Promise<void> {
    return this.#server.kill();
  }

  hang(isHung: boolean): Promise<void> {
    return this.#server.hang(isHung);
  }

  stop(): Promise<void> {
    return this.#server.stop();
  }

  /**
   * Fills the disk that it is on, also what is left of the files that it has begun.
   * @param time milliseconds; it has a file for each week, and only that of this time is full
   */
  async fill(disk: SmallDisk, time: number): Promise<void> {
    disk.fill();
    for (let isFull = false; !isFull;) {
      const answer = await this.#ask("/write", { db: "plant", precision: "ms" }, `filler n=1 ${time}`);
      isFull = answer.resume().statusCode !== 204;
    }
  }

  /** Makes room. It takes nothing before it is started again, as the errors of that time would come for ever. */
  async free(disk: SmallDisk): Promise<void> {
    disk.free();
    await this.kill();
    await this.run();
  }

  async useCertificate(certificate: TestCertificate): Promise<void> {
    this.#certificate.use(certificate);
    await this.kill();
    await this.run();
  }

  /** The rows of the first series that a statement answers. */
  async query(statement: string): Promise<readonly (readonly unknown[])[]> {
    const answer = await this.#ask("/query", { q: statement, db: "plant", epoch: "ns" });
    const { results } = (await json(answer)) as { results: { series?: { values: unknown[][] }[] }[] };
    return results[0]?.series?.[0]?.values ?? [];
  }

  #ask(path: string, words: Readonly<Record<string, string>>, body = ""): Promise<IncomingMessage> {
    const login = new URLSearchParams({ ...words, u: "akasa", p: "secret" }).toString();
    return new Promise((resolve, reject) => {
      // Its certificate may be one that it is to be refused for.
      const options = { method: "POST", rejectUnauthorized: false };
      request(`${this.url}${path}?${login}`, options, resolve).on("error", reject).end(body);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await rm(this.#folder, { recursive: true, force: true });
  }
}
