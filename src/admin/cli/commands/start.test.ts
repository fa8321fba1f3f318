import assert from "node:assert/strict";
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync, statSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { createInterface, type Interface } from "node:readline";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import { akasaMain } from "../../../../test/kit/akasa-main.ts";
import { freePort } from "../../../../test/kit/free-ports.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";

// A test that fails leaves its process behind; nothing may outlive the run.
const children: ChildProcessByStdio<null, Readable, Readable>[] = [];
after(() => {
  for (const child of children) child.kill("SIGKILL");
});

/** An `akasa` process whose lines a test reads one after the other. */
class Akasa {
  readonly #child: ChildProcessByStdio<null, Readable, Readable>;
  readonly #lines: Interface;
  readonly #iterator: AsyncIterator<string>;
  readonly #errors: Promise<string>;
  readonly #closed: Promise<unknown[]>;
  /** True once standard output has ended: what reads it cannot be resumed then. */
  #silent = false;

  constructor(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
    const options = {
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "pipe"] as ["ignore", "pipe", "pipe"],
    };
    this.#child = spawn(process.execPath, [akasaMain, ...args], options);
    children.push(this.#child);
    this.#lines = createInterface({ input: this.#child.stdout });
    this.#lines.once("close", () => {
      this.#silent = true;
    });
    this.#iterator = this.#lines[Symbol.asyncIterator]();
    this.#errors = text(this.#child.stderr);
    this.#closed = once(this.#child, "close");
  }

  /** The next line that matches; lines before it are passed over. */
  async line(pattern: RegExp): Promise<RegExpExecArray> {
    for (;;) {
      const { value, done } = await this.#iterator.next();
      if (done === true) throw new Error(`ended without ${String(pattern)}: ${await this.#errors}`);
      const match = pattern.exec(value);
      if (match !== null) return match;
    }
  }

  /** The port of the MQTT listener, once it is open. */
  async port(): Promise<string> {
    return (await this.line(/listening listener=mqtt address=127\.0\.0\.1:(\d+)/))[1] ?? "";
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  async end(): Promise<{ code: unknown; stderr: string }> {
    if (!this.#silent) this.#lines.resume();
    const [code] = await this.#closed;
    return { code, stderr: await this.#errors };
  }
}

const anyPort = { AKASA_LISTENERS_MQTT_ADDR: "127.0.0.1:0" };

describe("akasa start", { concurrency: 4 }, () => {
  it("without a configuration serves this machine, asks for no password, and says both", async () => {
    const akasa = new Akasa(["start"], anyPort);
    await akasa.port();
    await akasa.line(/no configuration file; listening on loopback without authentication/);
    akasa.signal("SIGTERM");
    assert.deepEqual(await akasa.end(), { code: 0, stderr: "" });
  });

  it("ends with 0 on Ctrl-C", async () => {
    const akasa = new Akasa(["start"], anyPort);
    await akasa.port();
    akasa.signal("SIGINT");
    await akasa.line(/stopping signal=SIGINT/);
    assert.equal((await akasa.end()).code, 0);
  });

  it("ends with 78, and starts nothing, when configuration reload failed", async () => {
    const stderr =
      "akasa: configuration: environment AKASA_LOG_LEVEL: log_level: expected one of debug, info, warn, error, got other text\n";
    assert.deepEqual(await new Akasa(["start"], { ...anyPort, AKASA_LOG_LEVEL: "loud" }).end(), { code: 78, stderr });
  });

  it("ends with 78 when the configuration file does not exist", async () => {
    const stderr = "akasa: /none/akasa.yaml: there is no such file\n";
    assert.deepEqual(await new Akasa(["start", "--config", "/none/akasa.yaml"]).end(), { code: 78, stderr });
  });

  it("ends with 78 when the password file does not exist", async () => {
    const env = { ...anyPort, AKASA_AUTH_ENABLE: "true", AKASA_AUTH_PASSWORD_FILE: "/none/passwords" };
    const { code, stderr } = await new Akasa(["start"], env).end();
    assert.equal(code, 78);
    assert.match(stderr, /^akasa: \/none\/passwords: there is no such password file; [^\n]*\n$/);
  });

  it(
    "ends with one line if the data folder cannot be created",
    { skip: process.platform !== "linux" && "only Linux has /proc" },
    async () => {
      const akasa = new Akasa(["start"], { ...anyPort, AKASA_DATA_DIR: "/proc/akasa/data", AKASA_DURABILITY: "local" });
      const stderr = "akasa: /proc/akasa/data: the data folder cannot be created (ENOENT: its folder does not exist)\n";
      assert.deepEqual(await akasa.end(), { code: 1, stderr });
    },
  );

  it("makes the data folder with all that lie above it, for its owner alone", async () => {
    const folder = join(temporaryFolder("cli"), "a", "b", "data");
    const akasa = new Akasa(["start"], { ...anyPort, AKASA_DATA_DIR: folder, AKASA_DURABILITY: "local" });
    await akasa.port();
    assert.equal(statSync(folder).mode & 0o777, 0o700);
    akasa.signal("SIGTERM");
    assert.equal((await akasa.end()).code, 0);
  });

  it("ends with 0 when it is asked to stop before it is ready", async () => {
    const folder = temporaryFolder("cli");
    const file = join(folder, "akasa.yaml");
    writeFileSync(file, "listeners: {mqtt: {addr: '127.0.0.1:0'}}\ndurability: memory\nhooks: [./slow.ts]\n");
    // It never has done, and what listens keeps the process alive.
    const listens = 'import net from "node:net"; net.createServer().listen(0, "127.0.0.1"); console.log("loading");';
    writeFileSync(join(folder, "slow.ts"), `${listens} await new Promise(() => {});`);
    const akasa = new Akasa(["start", "-c", file]);
    await akasa.line(/^loading$/);
    akasa.signal("SIGTERM");
    await akasa.line(/stopped before it was ready signal=SIGTERM/);
    assert.deepEqual(await akasa.end(), { code: 0, stderr: "" });
  });

  it("outlives the signals of a running broker while it starts, and then does what they ask", async () => {
    const folder = temporaryFolder("cli");
    const file = join(folder, "akasa.yaml");
    writeFileSync(file, "listeners: {mqtt: {addr: '127.0.0.1:0'}}\ndurability: memory\nhooks: [./slow.ts]\n");
    // It starts no further until somebody hangs up.
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const imports = 'import net from "node:net"; import { once } from "node:events";';
    writeFileSync(join(folder, "slow.ts"), `${imports} await once(net.connect(${port}), "close"); export default {};`);
    const akasa = new Akasa(["start", "-c", file]);
    const [socket] = (await once(server, "connection")) as [Socket];
    for (const name of ["SIGHUP", "SIGUSR1", "SIGUSR2"] as const) akasa.signal(name);
    // Reloading loads the module again.
    const again = once(server, "connection");
    socket.destroy();
    await akasa.port();
    const [second] = (await again) as [Socket];
    second.destroy();
    await akasa.line(/reloaded signal=SIGHUP/);
    server.close();
    akasa.signal("SIGTERM");
    assert.deepEqual(await akasa.end(), { code: 0, stderr: "" });
  });

  it("survives SIGUSR1 and SIGUSR2, which scripts send to mosquitto, and opens no debugger", async () => {
    const akasa = new Akasa(["start"], anyPort);
    await akasa.port();
    akasa.signal("SIGUSR1");
    await akasa.line(/nothing to save.* signal=SIGUSR1/);
    akasa.signal("SIGUSR2");
    await akasa.line(/signal=SIGUSR2 clients=0 sessions=0 subscriptions=0 retainedMessages=\d+/);
    akasa.signal("SIGTERM");
    assert.deepEqual(await akasa.end(), { code: 0, stderr: "" });
  });

  it(
    "keeps serving if its log cannot be written",
    { skip: process.platform !== "linux" && "only Linux has /dev/full" },
    async () => {
      const port = await freePort();
      const full = openSync("/dev/full", "w");
      const env = {
        ...process.env,
        AKASA_LISTENERS_MQTT_ADDR: `127.0.0.1:${port}`,
        AKASA_DURABILITY: "memory",
      };
      const broker = spawn(process.execPath, [akasaMain, "start"], { env, stdio: ["ignore", full, "pipe"] });
      children.push(broker as unknown as (typeof children)[number]);
      const closed = once(broker, "close");
      // There is no line that would tell when it listens.
      while (broker.exitCode === null) {
        const { code } = await new Akasa(["pub", "-p", `${port}`, "-t", "a", "-m", "x", "-q", "1"]).end();
        if (code === 0) break;
      }
      assert.equal(broker.exitCode, null);
      broker.kill("SIGTERM");
      assert.deepEqual(await closed, [0, null]);
      closeSync(full);
    },
  );

  it("ends with one clear line when the port is in use, and makes no data folder", async () => {
    const occupant = createServer().listen(0, "127.0.0.1");
    await once(occupant, "listening");
    const address = occupant.address();
    const port = typeof address === "object" && address !== null ? address.port : assert.fail("no port");
    const data = join(temporaryFolder("cli"), "data");
    const env = { AKASA_LISTENERS_MQTT_ADDR: `127.0.0.1:${port}`, AKASA_DATA_DIR: data, AKASA_DURABILITY: "local" };
    const { code, stderr } = await new Akasa(["start"], env).end();
    occupant.close();
    assert.deepEqual([code, existsSync(data)], [1, false]);
    assert.match(stderr, new RegExp(`^akasa: [^\\n]*127\\.0\\.0\\.1:${port}[^\\n]*\\n$`));
  });

  it("leaves no data folder behind when the HTTP listener's port is in use", async () => {
    const occupant = createServer().listen(0, "127.0.0.1");
    await once(occupant, "listening");
    const address = occupant.address();
    const port = typeof address === "object" && address !== null ? address.port : assert.fail("no port");
    const above = join(temporaryFolder("cli"), "akasa");
    const env = { AKASA_LISTENERS_HTTP_ADDR: `127.0.0.1:${port}`, AKASA_DATA_DIR: join(above, "data") };
    const { code } = await new Akasa(["start"], { ...anyPort, ...env, AKASA_DURABILITY: "local" }).end();
    occupant.close();
    assert.deepEqual([code, existsSync(above)], [1, false]);
  });

  it("warns about keys that do nothing, with their line", async () => {
    const file = join(temporaryFolder("cli"), "akasa.yaml");
    writeFileSync(file, "max_allowed_qos: 2\ninflight_timeout: 15\n");
    const akasa = new Akasa(["start", "--config", file], anyPort);
    await akasa.line(/WARN {2}configuration: line 2: inflight_timeout: no effect: /);
    akasa.signal("SIGTERM");
    assert.equal((await akasa.end()).code, 0);
  });

  it("with shards runs several, on one port, and ends with 0", async () => {
    const akasa = new Akasa(["start"], { ...anyPort, AKASA_DURABILITY: "memory", AKASA_SHARDS: "2" });
    await akasa.line(/shards started shards=2/);
    const port = await akasa.port();
    const sent = await new Akasa(["pub", "-p", port, "-t", "a", "-m", "x", "-q", "1", "-r"]).end();
    assert.deepEqual(sent, { code: 0, stderr: "" });
    akasa.signal("SIGTERM");
    await akasa.line(/stopped/);
    assert.deepEqual(await akasa.end(), { code: 0, stderr: "" });
  });

  it("logs JSON when asked to", async () => {
    const akasa = new Akasa(["start"], { ...anyPort, AKASA_LOG_FORMAT: "json", AKASA_NODE_ID: "n7" });
    const [line] = await akasa.line(/.*"msg":"listening".*/);
    assert.equal(JSON.parse(line).node, "n7");
    akasa.signal("SIGTERM");
    assert.equal((await akasa.end()).code, 0);
  });
});

describe("akasa pub and sub with a broker", () => {
  let broker: Akasa;
  let port = "";
  before(async () => {
    broker = new Akasa(["start"], anyPort);
    port = await broker.port();
  });
  after(async () => {
    broker.signal("SIGTERM");
    await broker.end();
  });

  for (const version of ["3.1", "3.1.1", "5"]) {
    it(`deliver a retained message to a later subscriber, in MQTT ${version}`, async () => {
      const where = ["-p", port, "-V", version, "-q", "1"];
      const topic = `kept/${version}`;
      const sent = await new Akasa(["pub", ...where, "-t", topic, "-m", "hello", "-r"]).end();
      assert.deepEqual(sent, { code: 0, stderr: "" });
      const reader = new Akasa(["sub", ...where, "-t", topic, "-v", "-C", "1"]);
      assert.equal((await reader.line(/.*/))[0], `${topic} hello`);
      assert.deepEqual(await reader.end(), { code: 0, stderr: "" });
    });
  }

  it("end sub with 0 when the user has seen enough", async () => {
    await new Akasa(["pub", "-p", port, "-t", "once", "-m", "x", "-r"]).end();
    const reader = new Akasa(["sub", "-p", port, "-t", "once"]);
    await reader.line(/^x$/);
    reader.signal("SIGINT");
    assert.deepEqual(await reader.end(), { code: 0, stderr: "" });
  });
});

describe("akasa sub when the broker stops", () => {
  it("reports why the connection ended, and resumes when the broker is back", async () => {
    const here = { AKASA_LISTENERS_MQTT_ADDR: `127.0.0.1:${await freePort()}` };
    const first = new Akasa(["start"], here);
    const port = await first.port();
    await new Akasa(["pub", "-p", port, "-t", "a", "-m", "before", "-r"]).end();
    const reader = new Akasa(["sub", "-p", port, "-t", "a", "-C", "2"]);
    await reader.line(/^before$/);
    first.signal("SIGTERM");
    assert.equal((await first.end()).code, 0);
    const second = new Akasa(["start"], here);
    await second.port();
    await new Akasa(["pub", "-p", port, "-t", "a", "-m", "after", "-r"]).end();
    await reader.line(/^after$/);
    const { code, stderr } = await reader.end();
    assert.equal(code, 0);
    assert.match(
      stderr,
      /^akasa: 127\.0\.0\.1:\d+: the connection has ended: the server is shutting down; reconnecting\n/,
    );
    second.signal("SIGTERM");
    assert.equal((await second.end()).code, 0);
  });
});

describe("akasa pub with a message that the broker does not take", () => {
  it("reports that in one line, and exits with 1", async () => {
    const broker = new Akasa(["start"], { ...anyPort, AKASA_MAX_PACKET_SIZE_SERVER: "1000" });
    const port = await broker.port();
    const send = ["pub", "-p", port, "-t", "a", "-q", "1", "-m", "x".repeat(2000)];
    const { code, stderr } = await new Akasa(send).end();
    assert.equal(code, 1);
    assert.match(stderr, /^akasa: 127\.0\.0\.1:\d+: [^\n]+\n$/);
    broker.signal("SIGTERM");
    assert.equal((await broker.end()).code, 0);
  });
});

describe("akasa with passwords", () => {
  it("serves a client with the right one, and prints a one-line error for the others", async () => {
    const passwords = join(temporaryFolder("cli"), "passwords");
    // "secret" with the salt 0123456789ab, as the original writes it.
    writeFileSync(passwords, "ann:sha256,MDEyMzQ1Njc4OWFi,NUQZ/7QfVCWckMFbT4IBMBosbtk0MTOz7DnOUqRXSpY\n");
    const broker = new Akasa(["start"], { ...anyPort, AKASA_AUTH_ENABLE: "true", AKASA_AUTH_PASSWORD_FILE: passwords });
    const port = await broker.port();
    const send = ["pub", "-p", port, "-t", "a", "-m", "x", "-q", "1", "-u", "ann"];
    assert.deepEqual(await new Akasa([...send, "-P", "secret"]).end(), { code: 0, stderr: "" });
    const { code, stderr } = await new Akasa([...send, "-P", "wrong"]).end();
    assert.equal(code, 1);
    assert.match(stderr, /^akasa: 127\.0\.0\.1:\d+: [^\n]*(password|authorized)[^\n]*\n$/i);
    broker.signal("SIGTERM");
    assert.equal((await broker.end()).code, 0);
  });
});
