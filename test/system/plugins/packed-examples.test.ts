import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { before, describe, it, type TestContext } from "node:test";
import { stripVTControlCharacters } from "node:util";
import { createBroker, type EmbeddedBroker } from "../../../src/mod.ts";
import { usesBuild } from "../../kit/akasa-main.ts";
import { cachedTool } from "../../kit/cached-tool.ts";
import { packets, prop, RawClient, type RealClient, run, type Target, temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";

const root = join(import.meta.dirname, "../../..");
const npm = { program: "npm", flags: ["--no-audit", "--no-fund", "--prefer-offline", "--loglevel=error"] };

/** What npm says where it cannot reach a registry. */
const offline = /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ERR_SOCKET_TIMEOUT|ENETUNREACH|ENOTCACHED/;

/** Milliseconds that npm may take to build the package and to install it, each beside other tests. */
const within = 250_000;

/** An empty folder in which the packed package was installed; null where there is no registry for what it needs. */
async function installed(): Promise<string | null> {
  const folder = temporaryFolder("packed");
  // Packed from a copy: npm may rebuild dist/ and the addon, which other tests are running.
  const copy = join(folder, "copy");
  const left = new Set(["node_modules", "docs/site", ".git"].map((name) => join(root, name)));
  cpSync(root, copy, { recursive: true, filter: (source) => !left.has(source) });
  symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));
  // With a current build, the prepare script would only compile the same addon again, because its path has changed.
  const flags = usesBuild ? [...npm.flags, "--ignore-scripts"] : npm.flags;
  const packed = await run(npm.program, ["pack", copy, "--pack-destination", folder, ...flags], { within }).finished;
  assert.equal(packed.exitCode, 0, packed.errors);
  const tarball = readdirSync(folder).find((name) => name.endsWith(".tgz")) ?? assert.fail("there is no tarball");
  const target = join(folder, "empty");
  mkdirSync(target);
  const args = ["install", "--prefix", target, join(folder, tarball), "mqtt", ...npm.flags];
  const result = await run(npm.program, args, { within }).finished;
  if (result.exitCode !== 0 && offline.test(result.errors)) return null;
  assert.equal(result.exitCode, 0, result.errors);
  cpSync(join(root, "examples"), target, { recursive: true });
  cpSync(join(import.meta.dirname, "embedded"), join(target, "embedded"), { recursive: true });
  // Jest takes the nearest package.json as its root.
  writeFileSync(join(target, "jest/package.json"), "{}");
  return target;
}

/** Starts an example and answers where its broker listens. */
async function started(child: RealClient): Promise<Target> {
  const line = await child.line(/listening/);
  const port = Number(/127\.0\.0\.1:(\d+)/.exec(line)?.[1]);
  return { host: "127.0.0.1", port, adopt: () => {} };
}

async function openBroker(): Promise<{ broker: EmbeddedBroker; target: Target; url: string }> {
  const broker = createBroker({ listeners: { mqtt: { addr: "127.0.0.1:0" } } });
  await broker.start();
  const port = broker.listeners[0]?.port ?? 0;
  return { broker, target: { host: "127.0.0.1", port, adopt: () => {} }, url: `mqtt://127.0.0.1:${port}` };
}

/** Installed on first use, so that `npm ci` does not download them. */
const toolVersions = { vitest: "5.1.2", jest: "30.5.2", esbuild: "0.28.2", bun: "1.4.4" } as const;
type Tool = keyof typeof toolVersions;

/** Runs a program, asserts that it exits with 0, and returns everything that it printed. */
async function succeeds(program: string, args: readonly string[]): Promise<string> {
  const { exitCode, output, errors } = await run(program, args, { within: 120_000 }).finished;
  assert.equal(exitCode, 0, output + errors);
  return output + errors;
}

/** Of the platform packages that npm has installed, the first binary that runs on this machine. */
function runtimeBinary(scope: string, path: string): string | null {
  const candidates = globSync(`*/${path}`, { cwd: scope }).map((file) => join(scope, file));
  return candidates.find((file) => spawnSync(file, ["--version"]).status === 0) ?? null;
}

it("the embedding guide shows the examples that are tested here", () => {
  const guide = readFileSync(join(root, "docs/guide/embedding.md"), "utf8");
  for (const file of ["vitest/broker.spec.mjs", "jest/broker.spec.mjs", "esbuild/build.mjs"]) {
    assert.ok(guide.includes(readFileSync(join(root, "examples", file), "utf8")), file);
  }
});

describe("from the packed package, in an empty folder", () => {
  let folder: string | null = null;

  before(async () => {
    folder = await installed();
  });

  function example(
    t: { skip(reason: string): void },
    name: string,
    body: (at: string) => Promise<void>,
  ): Promise<void> {
    if (folder !== null) return body(join(folder, name));
    t.skip("npm reaches no registry for the package's dependencies");
    return Promise.resolve();
  }

  it("the declarations compile without the optional packages and without the DOM library", (t) =>
    example(t, "check-types.mts", async (file) => {
      assert.ok(!existsSync(join(file, "../node_modules/pg")) && !existsSync(join(file, "../node_modules/mysql2")));
      writeFileSync(file, 'import { createBroker } from "akasa";\ncreateBroker().state satisfies string;\n');
      const compilerOptions = { noEmit: true, strict: true, module: "nodenext", lib: ["esnext"], types: ["node"] };
      writeFileSync(`${file}.json`, JSON.stringify({ compilerOptions, files: [file] }));
      await succeeds(process.execPath, [join(root, "node_modules/typescript/bin/tsc"), "-p", `${file}.json`]);
    }));

  /** Runs a test that needs a tool, which is linked into the project as if it had been installed there. */
  function withTool(
    t: TestContext,
    tool: Tool,
    body: (project: string, installed: string) => Promise<void>,
  ): Promise<void> {
    return example(t, ".", async (project) => {
      const result = await cachedTool(tool, toolVersions[tool]);
      if (!result.ok) return t.skip(result.error);
      const link = join(project, "node_modules", tool);
      if (!existsSync(link)) symlinkSync(result.folder, link);
      return body(project, result.folder);
    });
  }

  it("the Vitest example and the fake timer scenarios pass", (t) =>
    withTool(t, "vitest", async (project, vitest) => {
      const files = ["vitest/broker.spec.mjs", "embedded/vitest.spec.mjs"];
      const output = await succeeds(process.execPath, [join(vitest, "vitest.mjs"), "run", "--root", project, ...files]);
      assert.match(stripVTControlCharacters(output), /Test Files +2 passed/);
    }));

  it("the Jest example and the fake timer scenarios pass", (t) =>
    withTool(t, "jest", async (project, jest) => {
      const testMatch = ["<rootDir>/jest/*.spec.mjs", "<rootDir>/embedded/jest.spec.mjs"];
      const config = JSON.stringify({ rootDir: project, testMatch, cacheDirectory: join(project, "jest-cache") });
      const args = ["--experimental-vm-modules", join(jest, "bin/jest.js"), "--runInBand", "--config", config];
      assert.match(stripVTControlCharacters(await succeeds(process.execPath, args)), /Test Suites: 2 passed/);
    }));

  it("the fake timer scenarios pass with the mock timers of node:test", (t) =>
    example(t, "embedded", async (at) => void (await succeeds(process.execPath, [join(at, "node-test.mjs")]))));

  it("on Bun the broker serves clients, and rejects settings that need Node.js", (t) =>
    withTool(t, "bun", async (project, bun) => {
      const program = runtimeBinary(join(bun, "../@oven"), "bin/bun");
      if (program === null) return t.skip("the bun package has no binary for this system");
      await succeeds(program, ["--no-install", join(project, "embedded/other-runtime.mjs")]);
    }));

  it("the esbuild example serves clients", (t) =>
    withTool(t, "esbuild", async (project) => {
      await succeeds(process.execPath, [join(project, "esbuild/build.mjs")]);
      await using child = run(process.execPath, [join(project, "esbuild/out/app.mjs"), "0"]);
      (await RawClient.connected(await started(child), 5)).close();
      child.signal("SIGTERM");
      assert.equal((await child.finished).exitCode, 0);
    }));

  it("a bundled copy fails on import and says to mark the package as external", (t) =>
    withTool(t, "esbuild", async (project) => {
      await succeeds(process.execPath, [join(project, "embedded/bundle-everything.mjs")]);
      for (const file of ["bundle.mjs", "bundle.cjs"]) {
        const { exitCode, errors } = await run(process.execPath, [join(project, "embedded", file)]).finished;
        assert.equal(exitCode, 1);
        assert.match(errors, /^Error: akasa cannot be bundled: .* as external/m);
      }
    }));

  it("the minimal broker serves clients and prints what they publish", (t) =>
    example(t, "minimal-broker", async (at) => {
      await using child = run(process.execPath, [join(at, "broker.ts"), "0"]);
      const client = await RawClient.connected(await started(child), 5);
      await client.subscribe("greetings/#");
      assert.equal((await client.receive()).payload.toString(), "hello");
      await client.publishAcked("news", "from a client");
      await child.line(/^news: from a client$/);
      client.close();
      child.signal("SIGTERM");
      assert.equal((await child.finished).exitCode, 0);
    }));

  it("the streams example reads its history and finishes its job", (t) =>
    example(t, "streams-and-queues", async (at) => {
      const { output } = await run(process.execPath, [join(at, "history-and-jobs.ts"), join(at, "data")]).finished;
      assert.equal(output, "offset 0: plant/7/temperature 21.5\nattempt 1: jobs/print report.pdf\n");
    }));

  it("hooks in a file refuse, change and rewrite, and SIGHUP reloads them", (t) =>
    example(t, "hooks-in-a-file", async (at) => {
      const main = join(at, "../node_modules/akasa/bin/akasa.js");
      process.env["AKASA_LISTENERS_MQTT_ADDR"] = "127.0.0.1:0";
      await using child = run(process.execPath, [main, "start", "--config", join(at, "akasa.yaml")]);
      delete process.env["AKASA_LISTENERS_MQTT_ADDR"];
      const target = await started(child);
      const client = await RawClient.connected(target, 5, { clientId: "c1" });
      assert.equal((await client.publishAcked("clients/c2/x", "x")).reasonCode, 0x87);
      await client.subscribe("new/+");
      client.publish("old/1", "moved");
      const message = await client.receive();
      assert.equal(message.topic, "new/1");
      assert.ok(message.properties.some(([id]) => id === prop.userProperty));
      child.signal("SIGHUP");
      await child.line(/reloaded/);
      client.publish("old/2", "moved too");
      assert.equal((await client.receive()).topic, "new/2");
      client.send(packets.raw("e0 00"));
      await child.line(/gone/);
      child.signal("SIGTERM");
      assert.equal((await child.finished).exitCode, 0);
    }));

  it("a flow keeps the readings that its condition selects", (t) =>
    example(t, "flows", async (at) => {
      const main = join(at, "../node_modules/akasa/bin/akasa.js");
      const addr = "AKASA_LISTENERS_MQTT_ADDR=127.0.0.1:0";
      const data = `AKASA_DATA_DIR=${join(at, "data")}`;
      const words = [addr, data, process.execPath, main, "start", "--config", join(at, "akasa.yaml")];
      await using child = run("/usr/bin/env", words);
      const client = await RawClient.connected(await started(child), 5);
      await client.publishAcked("plant/press/reading", '{"celsius":20}');
      await client.publishAcked("plant/press/reading", '{"celsius":81.5}');
      const file = join(at, "archive/readings.ndjson");
      while (!existsSync(file) || statSync(file).size === 0) await pollInterval();
      assert.match(readFileSync(file, "utf8"), /^{"machine":"press","celsius":81.5,"at":"20.*Z"}\n$/);
      client.close();
      child.signal("SIGTERM");
      assert.equal((await child.finished).exitCode, 0);
    }));

  it("a test with a broker of its own passes", (t) =>
    example(t, "broker-in-a-test", async (at) => {
      // Node's mark for test files in tests: with it the file would be skipped.
      delete process.env["NODE_TEST_CONTEXT"];
      const { exitCode, output } = await run(process.execPath, ["--test", join(at, "temperature-alarm-checks.ts")])
        .finished;
      assert.equal(exitCode, 0, output);
      assert.match(output, /pass 1/);
    }));

  it("users in SQLite get in with their password only", (t) =>
    example(t, "sqlite-users", async (at) => {
      const file = join(at, "users.db");
      const add = await run(process.execPath, [join(at, "add-user.ts"), file, "ann", "secret"]).finished;
      assert.equal(add.exitCode, 0, add.errors);
      await using child = run(process.execPath, [join(at, "broker.ts"), "0", file]);
      const target = await started(child);
      for (const [userName, password, code] of [
        ["ann", "secret", 0],
        ["ann", "wrong", 0x86],
        ["bob", "secret", 0x86],
      ] as const) {
        const client = await RawClient.open(target, 5);
        assert.equal((await client.connect({ userName, password })).reasonCode, code, `${userName} ${password}`);
        client.close();
      }
      child.signal("SIGTERM");
      assert.equal((await child.finished).exitCode, 0);
    }));

  it("a bridge brings messages from one broker to another, each once", (t) =>
    example(t, "bridge", async (at) => {
      const [one, two] = [await openBroker(), await openBroker()];
      await using _ = one.broker;
      await using __ = two.broker;
      const receiver = await RawClient.connected(two.target, 5);
      await receiver.subscribe("#", { qos: 1 });
      await using child = run(process.execPath, [join(at, "bridge.ts"), one.url, two.url, "sensors/#"]);
      await child.line(/^bridging/);
      for (const payload of ["1", "2", "3"]) await one.broker.publish({ topic: "sensors/a", payload, qos: 1 });
      await one.broker.publish({ topic: "private", payload: "x", qos: 1 });
      await one.broker.publish({ topic: "sensors/b", payload: "last", qos: 1 });
      const texts = [];
      while (texts.at(-1) !== "last") texts.push((await receiver.receive()).payload.toString());
      assert.deepEqual(texts, ["1", "2", "3", "last"]);
      receiver.close();
      child.signal("SIGTERM");
      assert.equal((await child.finished).exitCode, 0);
    }));
});
