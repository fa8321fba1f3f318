import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { makeApiKey } from "../../../src/admin/http/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { freePorts, type RealClient, run, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

interface Listed {
  readonly name: string;
  readonly state: string;
  readonly error: string;
  readonly fileError: string;
  readonly queuedMessages: number;
  readonly deadLetters: number;
  readonly oldestSeconds: number;
}

interface Line {
  readonly n: number;
  readonly at: string;
}

/** A broker process whose flows write the topic `r` to a file. */
class Site implements AsyncDisposable {
  readonly #folder = temporaryFolder("flow-orphans");
  readonly #keys = {
    operator: makeApiKey("ann", "operator"),
    viewer: makeApiKey("bob", "viewer"),
    admin: makeApiKey("eve", "admin"),
  };
  #process: RealClient | null = null;
  #port = 0;
  #url = "";

  constructor() {
    mkdirSync(this.path("connections"), { recursive: true });
    writeFileSync(this.path("connections/archive.yaml"), "file: { directory: ../out }");
    writeFileSync(
      join(this.#folder, "keys"),
      Object.values(this.#keys)
        .map(({ line }) => `${line}\n`)
        .join(""),
    );
  }

  path(file: string): string {
    return join(this.#folder, "flows", file);
  }

  write(name: string, keys: object = {}): void {
    const to = { connection: "archive", line: "{'n': dyn(payload.n), 'at': dyn(string(at))}" };
    writeFileSync(this.path("draft"), JSON.stringify({ from: ["r"], to, ...keys }));
    renameSync(this.path("draft"), this.path(`${name}.yaml`));
  }

  async start(settings: object = { flows_dir: "./flows" }): Promise<void> {
    const [mqtt = 0, http = 0] = await freePorts(2);
    [this.#port, this.#url] = [mqtt, `http://127.0.0.1:${http}`];
    const listeners = {
      mqtt: { addr: `127.0.0.1:${mqtt}` },
      http: { addr: `127.0.0.1:${http}`, keys_file: join(this.#folder, "keys") },
    };
    const file = join(this.#folder, "akasa.yaml");
    const config = { listeners, data_dir: join(this.#folder, "data"), shards: shardsUnderTest(), ...settings };
    writeFileSync(file, JSON.stringify(config));
    // The test runner turns the store off through the environment.
    delete process.env["AKASA_DURABILITY"];
    this.#process = run(process.execPath, [akasaMain, "start", "--config", file], { within: 300_000 });
    await this.logged(/listening/);
    await eventually(async () => assert.equal((await this.request("/flows")).status, 200));
  }

  logged(pattern: RegExp): Promise<string> {
    return this.#process?.line(pattern) ?? assert.fail("the broker is not running");
  }

  async kill(signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<void> {
    await this.#process?.stop(signal);
    this.#process = null;
  }

  /** Publishes the numbers from `first` to `last`, or one other payload. */
  async publish(first: number | string, last = Number(first)): Promise<void> {
    await using publisher = await MqttJs.connected({ host: "127.0.0.1", port: this.#port }, 5);
    const send = (payload: string): Promise<unknown> => publisher.client.publishAsync("r", payload, { qos: 1 });
    if (typeof first === "string") await send(first);
    for (const group of Map.groupBy(range(Number(first), last), (n) => Math.floor(n / 100)).values()) {
      await Promise.all(group.map((n) => send(JSON.stringify({ n }))));
    }
  }

  request(
    path: string,
    method = "GET",
    body?: object,
    role: "operator" | "viewer" | "admin" = "operator",
  ): Promise<Response> {
    const authorization = `Bearer ${this.#keys[role].key}`;
    const headers = body === undefined ? { authorization } : { authorization, "content-type": "application/json" };
    return fetch(`${this.#url}/api/v1${path}`, { method, headers, ...(body && { body: JSON.stringify(body) }) });
  }

  async flows(): Promise<readonly Listed[]> {
    return ((await (await this.request("/flows")).json()) as { items: Listed[] }).items;
  }

  /** Waits until the flows are these, each as "name state queued dead". */
  lists(...expected: readonly string[]): Promise<void> {
    return eventually(async () => {
      const rows = (await this.flows()).map((flow) => [flow.name, flow.state, flow.queuedMessages, flow.deadLetters]);
      assert.deepEqual(rows.map((row) => row.join(" ")).toSorted(), expected);
    });
  }

  get(path: string): Promise<Response> {
    return fetch(`${this.#url}${path}`);
  }

  async cli(...words: readonly string[]): Promise<string> {
    const options = ["--url", this.#url, "--key", this.#keys.operator.key];
    const { output, errors } = await run(process.execPath, [akasaMain, "flows", ...words, ...options], {
      within: 60_000,
    }).finished;
    return output + errors;
  }

  written(name: string): readonly Line[] {
    const path = join(this.#folder, "out", `${name}.ndjson`);
    const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
    return lines.map((line) => JSON.parse(line) as Line);
  }

  /** Resumes the flow, and returns the numbers that it has written when its queue is empty. */
  async drain(name: string): Promise<readonly number[]> {
    await this.request(`/flows/${name}/resume`, "POST");
    await eventually(async () =>
      assert.equal((await this.flows()).find((flow) => flow.name === name)?.queuedMessages, 0),
    );
    return this.written(name).map(({ n }) => n);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }
}

function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_value, index) => first + index);
}

describe("flows that do not run", () => {
  it("are listed with their reason and queue in the API, CLI, metrics and health check", async () => {
    await using site = new Site();
    for (const name of ["gone", "typo", "edited"]) site.write(name, { paused: true });
    await site.start();
    await site.publish(1, 20);
    await site.kill();
    rmSync(site.path("gone.yaml"));
    site.write("typo", { form: [] });
    site.write("unconnected", { to: { connection: "missing" } });
    await site.start();
    await site.publish(21);
    site.write("edited", { form: [] });
    writeFileSync(site.path("connections/unused.yaml"), "mysql: 7");
    await site.logged(/invalid connection file.*unused/);
    await site.lists("edited paused 21 0", "gone orphaned 20 0", "typo invalid 21 0", "unconnected invalid 0 0");
    await eventually(async () => assert.ok((await site.flows()).some((f) => f.name === "gone" && f.oldestSeconds > 0)));
    const list = await site.cli("list");
    assert.match(list, /edited .* running the previous version: .*form/);
    assert.match(list, /gone .* orphaned .* gone\.yaml is not in the flows directory/);
    assert.match(list, /unconnected .* invalid .* connections\/missing\.yaml does not exist/);
    const health = await site.get("/health");
    assert.equal(health.status, 200);
    assert.equal(((await health.json()) as { warnings: string[] }).warnings.length, 4);
    await eventually(async () => {
      const metrics = await (await site.get("/metrics")).text();
      assert.match(metrics, /^akasa_flow_orphaned_messages\{flow="gone"\} 20$/m);
      assert.match(metrics, /^akasa_flow_file_invalid\{flow="edited"\} 1$/m);
      assert.match(metrics, /^akasa_flow_state\{flow="typo",state="invalid"\} 1$/m);
    });
    assert.equal((await site.request("/flows/typo", "DELETE")).status, 409);
    site.write("typo");
    await site.lists("edited paused 21 0", "gone orphaned 20 0", "typo running 0 0", "unconnected invalid 0 0");
    assert.deepEqual(await site.drain("typo"), range(1, 21));
  });

  it("keep their dead letters without flows_dir, until an operator deletes them", async () => {
    await using site = new Site();
    site.write("old");
    await site.start();
    await site.publish("not JSON");
    await site.lists("old running 0 1");
    await site.publish(1);
    await site.lists("old running 0 1");
    await site.kill();
    await site.start({});
    await eventually(async () => assert.equal((await site.flows())[0]?.error, "flows_dir is not set"));
    assert.match(await (await site.request("/flows/old/dead-letters")).text(), /not JSON/);
    assert.equal((await site.request("/flows/old", "DELETE", undefined, "viewer")).status, 403);
    assert.match(await site.cli("delete", "old"), /messages and 1 dead letters deleted/);
    await site.logged(/DELETE.*flows/);
    await site.kill();
    await site.start({});
    assert.deepEqual(await site.flows(), []);
  });
});

describe("moving an orphaned queue", () => {
  it("keeps order, arrival times and dead letters, and writes a message of both queues once", async () => {
    await using site = new Site();
    site.write("old");
    await site.start();
    await site.publish("not JSON");
    await site.lists("old running 0 1");
    await site.request("/flows/old/pause", "POST");
    await site.publish(1, 30);
    site.write("new", { paused: true });
    await site.lists("new paused 0 0", "old paused 30 1");
    for (const n of range(31, 40)) await site.publish(n);
    await site.lists("new paused 10 0", "old paused 40 1");
    rmSync(site.path("old.yaml"));
    await site.lists("new paused 10 0", "old orphaned 40 1");
    await site.publish(41, 50);
    const movedAt = Date.now();
    assert.equal((await site.request("/flows/old/move", "POST", { to: "other" })).status, 409);
    assert.match(await site.cli("move", "old", "new"), /40 messages and 1 dead letters moved to new/);
    await site.lists("new paused 50 1");
    assert.deepEqual(await site.drain("new"), range(1, 50));
    assert.ok(site.written("new").every(({ at }) => Date.parse(at) <= movedAt + 10));
  });

  it("continues after a crash, and queues messages that arrive meanwhile after the moved ones", async () => {
    await using site = new Site();
    site.write("old", { paused: true });
    await site.start();
    await site.publish(1, 5000);
    const publishing = site.publish(5001, 6000);
    renameSync(site.path("old.yaml"), site.path("new.yaml"));
    await publishing;
    await site.logged(/flow queue is orphaned/);
    const moving = site.request("/flows/old/move", "POST", { to: "new" }).catch(() => null);
    await site.logged(/flow queue move started/);
    // The acknowledgement shows that the start of the move is committed too.
    await site.publish(6001);
    await site.kill();
    await moving;
    await site.start();
    await site.publish(6002, 7000);
    await site.lists("new paused 7000 0");
    assert.deepEqual(await site.drain("new"), range(1, 7000));
  });

  it("is not needed to stop a full queue from refusing publishers", async () => {
    await using site = new Site();
    site.write("old", { paused: true, queue: { messages: 3 } });
    await site.start();
    await site.publish(1, 3);
    await eventually(() => assert.rejects(site.publish(4), /Quota exceeded/));
    rmSync(site.path("old.yaml"));
    await site.logged(/flow queue is orphaned/);
    await eventually(() => site.publish(5));
  });
});

it("a rename with a backlog logs no orphaned queue", async () => {
  await using site = new Site();
  site.write("old", { paused: true });
  await site.start();
  await site.publish(1, 20);
  await site.request("/flows/old/rename", "POST", { to: "new" }, "admin");
  assert.match(await site.logged(/flow queue (is orphaned|move completed)/), /move completed/);
});

describe("an interrupted rename", () => {
  for (const signal of ["SIGKILL", "SIGTERM"] as const) {
    it(`is completed by the start after a ${signal}, and the flow writes every message`, async () => {
      await using site = new Site();
      site.write("old", { paused: true });
      await site.start();
      await site.publish(1, 5000);
      const renaming = site.request("/flows/old/rename", "POST", { to: "new" }, "admin").catch(() => null);
      while (!existsSync(site.path("new.yaml"))) await turn();
      await site.kill(signal);
      await renaming;
      await site.start();
      await site.publish(5001, 6000);
      await eventually(async () => assert.equal(existsSync(site.path(".renames.json")), false));
      await site.lists("new paused 6000 0");
      assert.deepEqual(await site.drain("new"), range(1, 6000));
    });
  }
});
