import { ChildProcess, spawnSync } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { globSync, rmSync, statSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { run } from "node:test";
import { parseArgs } from "node:util";
import { ClusterMachines, loopbackMachines } from "../test/kit/cluster-machines.ts";
import { SkipTest } from "../test/kit/skip-test.ts";
import { temporaryFolder } from "../test/kit/temporary-folder.ts";
import { buildDashboard } from "./build-dashboard.ts";
import { provideDebianPrograms } from "./debian-programs.ts";
import { reportSkippedRun } from "./expected-skips.ts";
import { provideNativeTransport } from "./native-transport.ts";
import { extendedGroups, isTestGroup, quickGroups, testFilesOf, testGroups } from "./test-groups.ts";
import { reportTests } from "./test-report.ts";

const usage = `npm test -- [options] [group or file...]

Groups: ${Object.keys(testGroups).join(", ")}. Default: ${quickGroups.join(", ")}.
  --all             installs missing Debian packages (as root), runs every group except release, and repeats tests
                    over TLS, over WebSocket, with two shards and on a cluster; the same as npm run test:all
  --without-quick   with --all: omits the tests that plain npm test runs
  --watch           runs a test file again when it, or a file that it imports, changes
  --name REGEX      runs only tests whose name matches
  --listener KIND   conformance tests connect over tcp (default), tls, websocket or proxy (with a PROXY header)
  --shards N        brokers have N shards, and the clients of a test connect to different shards
  --nodes N         conformance tests share a cluster of N nodes, and the clients of a test connect to different nodes
`;

const root = join(import.meta.dirname, "..");

/** Whether the file tests the packages of `npm run release`. */
function isReleaseTest(file: string): boolean {
  return file.startsWith("test/release/");
}

/** Timeout of a test file. The longest file takes two minutes when two files run concurrently. */
const fileSecondsMax = 600;

/** Timeout of a release test, which installs packages and builds root file systems. */
const releaseSecondsMax = 1800;

/** The conformance tests that matter most with clients on different nodes. */
const acrossNodes = ["qos1", "qos2", "redelivery", "retain-store", "session-start", "shared-delivery"];

/** System tests that set their own shard count, or test only a sink, so repeating them with two shards adds nothing. */
const fixedShardTests = [
  "administration-commands",
  "assemblyscript-template",
  "audit-log",
  "automatic-tls",
  "backup",
  "bridge",
  "clock-steps",
  "cluster",
  "complete-backup",
  "container-memory",
  "dashboard",
  "definition-policy",
  "first-start",
  "flow-client-events",
  "flow-database-url",
  "flow-long-reader",
  "flow-mariadb",
  "flow-packages",
  "flow-records",
  "flows-cloud",
  "full-store",
  "home-assistant",
  "idle-collection",
  "import-go-auth",
  "import-mosquitto",
  "incomplete-backup",
  "init",
  "limit-isolation",
  "npm-start",
  "onnx",
  "openapi",
  "otlp",
  "packed-examples",
  "quick-starts",
  "refused-connections",
  "released-data",
  "repair",
  "revocation",
  "rules",
  "secrets-in-errors",
  "setup-advice",
  "start-cost",
  "store-migration",
  "stream-archive",
  "stream-storage",
  "system-entries",
  "tenant-lifecycle",
  "tenant-quotas",
  "tenant-sources",
  "tensorflow",
  "user-databases",
];
const sameWithShards = new RegExp(`/(?:${fixedShardTests.join("|")})\\b`);

/** Lists test files explicitly: by default, `node --test` would also run the support files under test/. */
function filesOf(wanted: readonly string[]): string[] {
  return wanted.flatMap((name) => {
    if (!isTestGroup(name)) {
      if (name.endsWith(".test.ts")) return [name];
      throw new Error(`${name} is neither a group of tests nor a test file\n\n${usage}`);
    }
    const files = testFilesOf(name);
    if (files.length === 0) throw new Error(`the group ${name} has no tests`);
    return files;
  });
}

/**
 * Kills test processes that hang in a loop or on an open handle, which the timeout of node:test does not catch. Node.js
 * announces each child process on this diagnostics channel.
 */
function endStuckFiles(seconds: number): void {
  subscribe("child_process", (message) => {
    const { process: child } = message as { readonly process: unknown };
    if (!(child instanceof ChildProcess)) return;
    const deadline = setTimeout(() => {
      process.stdout.write(`✖ ${child.spawnargs.at(-1)} timed out after ${seconds} s and was killed\n`);
      child.kill("SIGKILL");
    }, seconds * 1000);
    child.once("exit", () => clearTimeout(deadline));
  });
}

/** True if no source has changed since the last build. bin/akasa.js decides in the same way. */
function isBuildCurrent(): boolean {
  const builtAt = statSync(join(root, "dist/built.txt"), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const sources = globSync("src/**", { cwd: root, exclude: ["**/*.test.ts"] });
  return sources.every((file) => statSync(join(root, file)).ctimeMs <= builtAt);
}

function build(): void {
  const { status } = spawnSync(process.execPath, ["scripts/build.ts"], { cwd: root, stdio: "inherit" });
  if (status !== 0) throw new Error("the build failed");
}

async function main(): Promise<boolean> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      name: { type: "string" },
      listener: { type: "string" },
      shards: { type: "string" },
      nodes: { type: "string" },
      all: { type: "boolean", default: false },
      "without-quick": { type: "boolean", default: false },
      watch: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(usage);
    return true;
  }
  const groups = [...(values.all ? extendedGroups : []), ...(values["without-quick"] ? [] : quickGroups)];
  const files = filesOf(positionals.length > 0 ? positionals : groups);
  if (files.length === 0) throw new Error(`--without-quick needs --all\n\n${usage}`);
  if (values.all) provideDebianPrograms();
  provideNativeTransport();
  if (values.all && !isBuildCurrent()) build();
  if (!values.watch && isBuildCurrent()) process.env["TEST_PROGRAM"] ??= "build";
  // Building here saves each of the concurrent test files from building.
  if (files.some((file) => file.includes("system/dashboard"))) await buildDashboard();
  // Tests that start `akasa` and are not about durability leave no data folder behind.
  process.env["AKASA_DURABILITY"] ??= "memory";
  // $SYS messages would change the message counts that tests check.
  process.env["AKASA_SYS_INTERVAL_SECONDS"] ??= "0";
  // Hundreds of processes load the same sources, so they share a compile cache.
  process.env["NODE_COMPILE_CACHE"] ??= join(root, "node_modules/.cache/compiled");
  if (values.shards !== undefined) process.env["TEST_SHARDS"] = values.shards;
  // The first test that needs a result builds all of them there.
  if (files.some(isReleaseTest) && process.env["TEST_RELEASE"] === undefined) {
    process.env["TEST_RELEASE"] = join(root, "node_modules/.cache/release/tested");
    rmSync(process.env["TEST_RELEASE"], { recursive: true, force: true });
  }
  const listener = values.listener ?? "tcp";
  if (values.watch) return watchFiles(files, values.name, listener);
  endStuckFiles(files.some(isReleaseTest) ? releaseSecondsMax : fileSecondsMax);
  if (values.nodes !== undefined) return runOnNodes(Number(values.nodes), files, values.name);
  if (!(await runInLanes(files, values.name, listener))) return false;
  const narrowed = positionals.length > 0 || values.listener !== undefined || values.shards !== undefined;
  return values.all && !narrowed ? runVariants(values.name) : true;
}

/** Repeats tests over other listeners, with two shards and on a cluster. */
async function runVariants(name: string | undefined): Promise<boolean> {
  for (const listener of ["tls", "websocket"]) {
    process.stdout.write(`\nConformance tests over ${listener}:\n`);
    if (!(await runFiles(testFilesOf("conformance"), name, listener))) return false;
  }
  process.stdout.write("\nConformance and system tests with two shards:\n");
  process.env["TEST_SHARDS"] = "2";
  const withShards = filesOf(["system", "core", "conformance"]).filter((file) => !sameWithShards.test(file));
  if (!(await runFiles(withShards, name, "tcp"))) return false;
  delete process.env["TEST_SHARDS"];
  process.stdout.write("\nSelected conformance tests on a cluster:\n");
  const selected = acrossNodes.map((file) => `test/conformance/v5.0/${file}.test.ts`);
  return runOnNodes(3, selected, name);
}

/** Runs the files in the watch mode of Node.js, until Ctrl-C. */
function watchFiles(files: readonly string[], name: string | undefined, listener: string): boolean {
  const args = ["--test", "--watch", ...(name === undefined ? [] : [`--test-name-pattern=${name}`]), ...files];
  const env = { ...process.env, TEST_LISTENER: listener };
  return spawnSync(process.execPath, args, { cwd: root, stdio: "inherit", env }).status === 0;
}

/** Runs the files against a cluster that is started for them. */
async function runOnNodes(count: number, files: readonly string[], name: string | undefined): Promise<boolean> {
  const folder = temporaryFolder("nodes");
  try {
    const options = { folder, logs: join(folder, "logs"), leaseSeconds: 10 };
    await using cluster = await ClusterMachines.start(await loopbackMachines(count), options);
    process.env["TEST_NODES"] = cluster.site.machines.map(({ mqtt }) => mqtt).join(",");
    // One file at a time, because the files would receive each other's messages.
    return await runFiles(files, name, "tcp", 1);
  } catch (error) {
    if (!(error instanceof SkipTest)) throw error;
    return reportSkippedRun("tests on the nodes of a cluster", error.message);
  }
}

/**
 * Cluster tests mostly wait for leases and elections, so they run in a lane of their own beside the other files. They
 * run one at a time, because several clusters on one machine would delay each other's heartbeats.
 */
async function runInLanes(files: readonly string[], name: string | undefined, listener: string): Promise<boolean> {
  const clusters = files.filter((file) => file.startsWith("test/system/cluster"));
  const others = files.filter((file) => !clusters.includes(file));
  if (clusters.length === 0 || others.length === 0) return runFiles(files, name, listener);
  const results = await Promise.all([runFiles(clusters, name, listener, 1), runFiles(others, name, listener)]);
  return results.every(Boolean);
}

/**
 * Runs each file in its own process, with clients that connect over `listener`. Release tests share their build
 * folders, so they run one at a time.
 */
function runFiles(
  files: readonly string[],
  name: string | undefined,
  listener: string,
  concurrency: number = files.some(isReleaseTest) ? 1 : availableParallelism(),
): Promise<boolean> {
  process.env["TEST_LISTENER"] = listener;
  const events = run({
    cwd: root,
    files: files.map((file) => join(root, file)),
    concurrency,
    ...(name === undefined ? {} : { testNamePatterns: [new RegExp(name)] }),
  });
  return reportTests(events, root);
}

try {
  if (!(await main())) process.exitCode = 1;
} catch (error) {
  process.stderr.write(`test: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
