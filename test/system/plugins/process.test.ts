// Plugins in the real process: uncaught errors of sinks, counters, reloads and the list.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { it, type TestContext } from "node:test";
import { promisify } from "node:util";
import { makeApiKey } from "../../../src/admin/http/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { freePort, freePorts, RawClient, run, temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";

interface Site {
  readonly write: (name: string, content: string | object) => void;
  readonly configure: (settings: object) => void;
  readonly text: (path: string, method?: string, role?: "admin" | "viewer") => Promise<string>;
  readonly akasa: (...args: string[]) => Promise<string>;
  readonly connect: (clientId: string) => Promise<RawClient>;
}

async function startSite(t: TestContext, settings: object, files: Record<string, string | object>): Promise<Site> {
  const [folder, [port = 0, httpPort = 0]] = [temporaryFolder("plugin-process"), await freePorts(2)];
  const keys = { admin: makeApiKey("admin", "admin"), viewer: makeApiKey("viewer", "viewer") };
  const url = `http://127.0.0.1:${httpPort}`;
  const write: Site["write"] = (name, content) => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), typeof content === "string" ? content : JSON.stringify(content));
  };
  const listeners = {
    mqtt: { addr: `127.0.0.1:${port}` },
    http: { addr: `127.0.0.1:${httpPort}`, keys_file: join(folder, "keys") },
  };
  const configure: Site["configure"] = (more) =>
    write("akasa.yaml", { listeners, data_dir: join(folder, "data"), ...more });
  for (const [name, content] of Object.entries(files)) write(name, content);
  write("keys", `${keys.admin.line}\n${keys.viewer.line}\n`);
  configure(settings);
  const child = run(process.execPath, [akasaMain, "start", "--config", join(folder, "akasa.yaml")], {
    within: 180_000,
  });
  t.after(() => child[Symbol.asyncDispose]());
  const text: Site["text"] = async (path, method = "GET", role = "admin") =>
    (await fetch(`${url}${path}`, { method, headers: { authorization: `Bearer ${keys[role].key}` } })).text();
  await child.line(/listening.*http/);
  const env = { ...process.env, AKASA_API_KEY: keys.admin.key };
  return {
    write,
    configure,
    text,
    akasa: async (...args) =>
      (await promisify(execFile)(process.execPath, [akasaMain, ...args, "--url", url], { env })).stdout,
    connect: (clientId) =>
      RawClient.connected({ host: "127.0.0.1", port, adopt: (client) => t.after(() => client.close()) }, 5, {
        clientId,
      }),
  };
}

async function until(isDone: () => boolean | Promise<boolean>): Promise<void> {
  for (const signal = AbortSignal.timeout(30_000); !(await isDone()); signal.throwIfAborted()) await pollInterval();
}

/** Sends a line per row. Each `fault` handles the errors of its socket in another wrong way. */
const carelessSink = `import { connect } from "node:net";
import { threadId } from "node:worker_threads";
const open = ({ connection: { port, fault }, signal }) => new Promise((resolve) => {
  const socket = connect({ port, host: "127.0.0.1" }, () => resolve({
    write: (rows, signal) => new Promise((done) => {
      signal.addEventListener("abort", () => socket.destroy(new Error("aborted")));
      socket.once("data", () => done());
      socket.write(rows.map(({ values }) => values.topic + " " + threadId).join() + "\\n");
    }),
    close: () => socket.destroy(),
  }));
  if (fault === "rejection") socket.on("error", async (error) => { throw error; });
  if (fault === "timer") socket.on("error", (error) => setImmediate(() => { throw error; }));
});
export const plugin = { name: "careless", sinks: { lines: {
  connectionKeys: { port: { type: "integer", description: "a" }, fault: { type: "string", description: "b" } },
  targetKeys: {},
  expressions: () => ({ topic: "topic" }),
  open,
  test: async (settings) => (await open(settings)).close(),
} } };`;

/** The server of the sink. It records the topics that it acknowledges, and the threads that have sent them. */
class LineServer {
  readonly topics = new Set<string>();
  readonly threads = new Set<string>();
  isHung = false;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((socket) => {
    this.#sockets.add(socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket)));
    const lines = createInterface({ input: socket }).on("error", () => {});
    lines.on("line", (line) => {
      if (this.isHung) return;
      for (const [topic = "", thread = ""] of line.split(",").map((row) => row.split(" "))) {
        this.topics.add(topic);
        this.threads.add(thread);
      }
      socket.write("ok");
    });
  });

  async start(port: number): Promise<void> {
    await once(this.#server.listen(port, "127.0.0.1"), "listening");
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.resetAndDestroy();
  }
}

it("uncaught errors of a plugin's sink", async (t) => {
  const faults = ["event", "rejection", "timer"];
  const [server, bystander, port] = [new LineServer(), new LineServer(), await freePort()];
  const otherPort = await freePort();
  t.after(() => [server, bystander].forEach((each) => each.stop()));
  await Promise.all([server.start(port), bystander.start(otherPort)]);
  const files: Record<string, string | object> = { "plugin.mjs": carelessSink };
  for (const name of [...faults, "other"]) {
    files[`flows/connections/${name}.yaml`] = { lines: { port: name === "other" ? otherPort : port, fault: name } };
    files[`flows/${name}.yaml`] = { from: [`${name}/#`], to: { connection: name }, timeout_seconds: 2 };
  }
  const site = await startSite(t, { flows_dir: "flows", plugins: ["./plugin.mjs"] }, files);
  const client = await site.connect("meter");
  const publish = async (step: string): Promise<void> => {
    for (const name of [...faults, "other"]) await client.publishAcked(`${name}/${step}`, "1", { qos: 1 });
    await until(() => bystander.topics.has(`other/${step}`));
  };
  const untilWritten = (step: string): Promise<void> =>
    until(() => faults.every((name) => server.topics.has(`${name}/${step}`)));
  const problems = async (): Promise<string> =>
    JSON.stringify((JSON.parse(await site.text("/api/v1/status")) as { alerts: unknown }).alerts);
  const untilBlamed = (flows: readonly string[]): Promise<void> =>
    until(async () => {
      const status = await problems();
      const blamed = [...faults, "other"].filter((name) => status.includes(`uncaught error (flow ${name})`));
      return blamed.join() === flows.join();
    });
  await publish("before");
  await untilWritten("before");

  await t.test("are problems of only the sink's flows during an outage", async () => {
    server.stop();
    await untilBlamed(faults);
    await publish("outage");
    await until(async () => (await site.akasa("flows")).split("refused the connection").length > faults.length);
  });
  await t.test("fail a connection test", async () => {
    assert.match(await site.text("/api/v1/connections/event/test", "POST"), /refused the connection/);
  });
  await t.test("end with the outage", async () => {
    await server.start(port);
    await untilWritten("outage");
    await untilBlamed([]);
  });
  await t.test("are also confined if the timeout of a write causes them", async () => {
    server.isHung = true;
    await publish("hung");
    await until(async () => (await problems()).includes("uncaught error (flow event)"));
    server.isHung = false;
    await untilWritten("hung");
  });
  await t.test("never restart the flow thread", async () => {
    await publish("after");
    assert.equal(bystander.threads.size, 1);
  });
});

const meters = `
export const plugin = {
  name: "meters",
  options: {
    site: { type: "string", default: "", description: "a" },
    cert_file: { type: "string", default: "cert.pem", description: "b" },
  },
  counters: { messages_total: { help: "a" }, shards_total: { help: "b" }, unused_total: { help: "c" } },
  hooks(_options, { counters }) {
    let isFirst = true;
    return {
      beforePublish() {
        counters.messages_total.add();
        if (isFirst) counters.shards_total.add(1);
        isFirst = false;
      },
    };
  },
  start: () => ({ id: crypto.randomUUID() }),
  routes: [{ method: "GET", path: "/run", summary: "Run", handle: (_request, body) => ({ body }) }],
};`;

it("a plugin on two shards", async (t) => {
  const settings = { shards: 2, plugins: ["./meters.mjs", "./empty.mjs"] };
  const files = { "meters.mjs": meters, "empty.mjs": 'export const plugin = { name: "empty" };', "cert.pem": "1" };
  const site = await startSite(t, settings, files);
  const counter = async (key: string): Promise<number> =>
    Number(new RegExp(`^akasa_plugin_meters_${key}_total (\\d+)`, "m").exec(await site.text("/metrics"))?.[1]);
  const reload = async (): Promise<void> => assert.match(await site.text("/api/v1/reload", "POST"), /"applied"/);
  const restarts = async (change: () => void): Promise<boolean> => {
    const before = await site.text("/api/v1/plugins/meters/run");
    change();
    await reload();
    return (await site.text("/api/v1/plugins/meters/run")) !== before;
  };
  const clients: RawClient[] = [];

  await t.test("has counters that are summed over the shards", async () => {
    await until(async () => {
      const client = await site.connect(`meter-${clients.length}`);
      clients.push(client);
      await client.publishAcked("a", "1", { qos: 1 });
      return (await counter("shards")) === 2;
    });
    assert.deepEqual([await counter("messages"), await counter("unused")], [clients.length, 0]);
  });
  await t.test("keeps its service running through a reload without changes", async () => {
    assert.equal(await restarts(() => site.write("meters.mjs", meters)), false);
  });
  await t.test("has its service restarted after a change of its code, an option or an option's file", async () => {
    const plugins = [{ module: "./meters.mjs", options: { site: "Oslo" } }, "./empty.mjs"];
    assert.equal(await restarts(() => site.write("meters.mjs", `${meters}\n// 2`)), true);
    assert.equal(await restarts(() => site.configure({ ...settings, plugins })), true);
    assert.equal(await restarts(() => site.write("cert.pem", "renewed")), true);
    assert.equal(await restarts(() => {}), false);
  });
  await t.test("keeps its counters across the reloads", async () => {
    for (const client of clients) await client.publishAcked("a", "2", { qos: 1 });
    assert.equal(await counter("messages"), 2 * clients.length);
  });
  await t.test("is listed by the command", async () => {
    assert.match(
      await site.akasa("plugins"),
      /^empty +running.*\nmeters +running +hooks, service, routes +\S*meters\.mjs$/m,
    );
  });
  await t.test("is listed in pages, and for a viewer without its path", async () => {
    const page = async (query: string): Promise<unknown> =>
      JSON.parse(await site.text(`/api/v1/plugins?${query}`, "GET", "viewer"));
    const empty = { name: "empty", state: "running", hasHooks: false, hasService: false, sinks: [], routes: [] };
    const second = { ...empty, name: "meters", hasHooks: true, hasService: true, routes: ["GET /run"] };
    assert.deepEqual(await page("limit=1"), { items: [empty], next: "empty" });
    assert.deepEqual(await page("limit=1&after=empty"), { items: [second], next: null });
  });
});
