// Two nodes, a witness and keepalived under faults. Prints how long each failover takes.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { inspect, parseArgs } from "node:util";
import { needEtcd } from "../../../kit/etcd.ts";
import { SkipTest } from "../../../kit/skip-test.ts";
import { temporaryFolder } from "../../../kit/temporary-folder.ts";
import { connectOnce, Devices, willOf } from "./devices.ts";
import { type Fault, faults } from "./faults.ts";
import { measureFootprint } from "./footprint.ts";
import { floatingAddress } from "./machine.ts";
import { oldMessage, Site } from "./site.ts";
import { until } from "./until.ts";
import { installOldRelease, Year } from "./year.ts";

const roles = ["witness", "standby", "active"] as const;
const allSteps = [
  ...["power", "cable"].flatMap((fault) => roles.map((role) => `${fault}:${role}`)),
  ...["switch", "crash", "freeze", "isolation", "loss"].map((fault) => `${fault}:active`),
  "loss:witness",
  "quorum:standby",
  ...roles.map((role) => `upgrade:${role}`),
];
const targetSeconds = 5;

const help = `node test/system/cluster/failover/main.ts [options], as root
  --steps LIST     or none; default: ${allSteps.join(",")}
  --year SEED      instead of the steps: the events of a year, from the last release to a rebuild from a backup
  --short          with --year: one long outage instead of three, and no rebuild
  --keep-alive N   seconds, for mosquitto_sub (default: 60)
  --overloaded     the machine is busy: do not fail on times, or on the wills and address changes that stalls cause
  --footprint MB   first measure the third machine under this load
  --third-node     with --footprint: make the third machine a storage node
`;

const { values: options } = parseArgs({
  options: {
    steps: { type: "string", default: allSteps.join(",") },
    "keep-alive": { type: "string", default: "60" },
    overloaded: { type: "boolean", default: false },
    year: { type: "string" },
    short: { type: "boolean", default: false },
    footprint: { type: "string" },
    "third-node": { type: "boolean", default: false },
    help: { type: "boolean", default: false },
    inside: { type: "string" },
  },
});

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Runs this program again in new namespaces, whose processes all end with it. */
function enterNamespaces(): void {
  const flags = ["--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const programs = ["/usr/sbin/keepalived", "/usr/bin/curl", "/usr/bin/etcd", "/usr/bin/mosquitto_sub"];
  const missing = [...programs, "/usr/lib/python3/dist-packages/paho"].find((path) => !existsSync(path));
  if (missing !== undefined) return print(`skipped: ${missing} is not installed`);
  if (spawnSync("unshare", [...flags, "ip", "link", "add", "lan", "type", "bridge"]).status !== 0)
    return print("skipped: no network namespaces here");
  const folder = temporaryFolder("failover");
  // The shell reaps the orphans of killed processes.
  const argv = ["unshare", ...flags, "sh", "-c", '"$@"; exit $?', "sh", ...process.argv, "--inside", folder];
  // The machines have only the settings of the quick start, without the test runner's.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("AKASA_")));
  return process.execve?.("/usr/bin/unshare", argv, env);
}

/** Resumes a persistent session at the floating address, and stores a message. */
async function probe({ login }: Site): Promise<boolean> {
  // The kernel would repeat a lost SYN only after a second.
  const socket = connect(8883, floatingAddress);
  await once(socket, "connect", { signal: AbortSignal.timeout(200) }).finally(() => socket.destroy());
  const client = await connectOnce(login, { clientId: "probe", clean: false, keepalive: 5 });
  const isStored = await new Promise<boolean>((resolve) => {
    client.once("close", () => resolve(false));
    client.publish("probe", "stored", { qos: 1, retain: true }, (error) => resolve(!error));
  });
  client.end(true);
  return isStored;
}

/** Returns the targets that the step has missed. Throws if a message is lost or a client does not return. */
async function runStep(site: Site, devices: Devices, step: string, given?: Fault): Promise<string[]> {
  const [name = "", wanted] = step.split(":");
  const role = roles.find((each) => each === wanted) ?? assert.fail(`unknown machine in ${step}`);
  const fault = given ?? faults[name] ?? assert.fail(`unknown fault in ${step}`);
  const [victim, survivor] = [site[role], role === "active" ? site.standby : site.active];
  await site.makeLeader(victim);
  await until("the address serves", () => probe(site));
  // A drain holds a will for longer than this program should wait.
  const absent = role === "active" && name !== "upgrade" ? [`absent-${devices.acknowledged.size}`] : [];
  for (const clientId of absent) {
    const session = { clientId, clean: false, keepalive: 3, will: willOf(clientId) };
    await until("a client with a will connects", () => connectOnce(site.login, session).then(() => true));
  }
  const repair = await fault(victim, site);
  const startedAt = performance.now();
  const timed = (work: Promise<void>): Promise<number> => work.then(() => (performance.now() - startedAt) / 1000);
  const moved = await timed(until("the surviving node has the address", () => survivor.hasAddress));
  const serves = await timed(until("the address serves again", () => probe(site)));
  const publishing = await timed(devices.expectPublishing());
  const delivered = await timed(devices.expectDelivered());
  await devices.expectDelivered(absent.map((clientId) => `t/will ${clientId}`));
  if (role !== "witness") {
    const isEvicted = async (): Promise<boolean> =>
      (await site.status(survivor)).nodes.some(({ shards }) => shards > 1);
    await until("the surviving node has all sessions", isEvicted, 1000);
    await until("the failed node gives up the address", () => !victim.hasAddress);
  } else {
    // Without this wait, the status from before a short fault would pass for the recovery.
    const isReported = async (): Promise<boolean> => (await site.status(survivor)).etcd.failuresTolerated === 0;
    await until("the status reports the failed witness", isReported, 250);
  }
  await repair();
  await site.expectHealthy();
  await devices.expectPublishing();
  await devices.expectDelivered();
  const times = [moved, serves, publishing, delivered].map((seconds) => `${seconds.toFixed(1)} s`.padStart(13));
  print(`${step.padEnd(18)}${times.join("")}`);
  // Only two timeouts of the readiness check distinguish a frozen process from a busy process.
  const target = name === "freeze" ? 2 * targetSeconds : targetSeconds;
  return [
    ...(serves > target ? [`${step}: the address served again after more than ${target} s`] : []),
    // A CONNECT that was left on the old node would wait for the client's timeout.
    ...(publishing > 25 ? [`${step}: a publisher took longer than its backoff explains`] : []),
    ...(site.active === survivor ? [] : [`${step}: the address moved again`]),
    ...devices.takeWills().map((device) => `${step}: the will of ${device} was published`),
  ];
}

async function runSteps(site: Site): Promise<void> {
  await site.expectHealthy();
  const devices = new Devices(site.login, options["keep-alive"]);
  await devices.expectPublishing();
  await devices.expectDelivered([oldMessage]);
  const { wireVersion } = await site.status(site.active);
  print("fault".padEnd(18) + ["address", "serves", "publishers", "subscribers"].map((x) => x.padStart(13)).join(""));
  const missed: string[] = [];
  const take = async (step: string, fault?: Fault): Promise<void> =>
    void missed.push(...(await runStep(site, devices, step, fault)));
  if (options.year === undefined) for (const step of options.steps.split(",")) await take(step);
  else await new Year(site, devices, take).live(Number(options.year), { isShort: options.short });
  if (site.active.isUpgraded && site.standby.isUpgraded)
    await until("the versions are raised", async () => (await site.status(site.active)).wireVersion > wireVersion);
  const acknowledged = [...devices.acknowledged];
  await devices.expectDelivered(acknowledged);
  print(`all clients returned, and each subscriber received all ${acknowledged.length} acknowledged messages`);
  for (const line of missed) print(line);
  assert.ok(options.overloaded || missed.length === 0, "targets were missed");
}

async function main(folder: string): Promise<never> {
  process.setMaxListeners(100);
  const site = new Site(folder);
  const work = async (): Promise<void> => {
    needEtcd();
    if (options.year !== undefined) installOldRelease(site);
    await site.build(options["third-node"] ? "node" : "witness");
    if (options.footprint !== undefined) await measureFootprint(site, Number(options.footprint));
    if (options.steps !== "none") await runSteps(site);
  };
  try {
    await Promise.race([work(), new Promise((_, reject) => void process.on("uncaughtException", reject))]);
  } catch (error) {
    const isSkipped = error instanceof SkipTest;
    print(isSkipped ? `skipped: ${error.message}` : `${inspect(error)}\nthe logs are in ${folder}`);
    process.exitCode = isSkipped ? 0 : 1;
  }
  for (const machine of site.machines) machine.powerOff();
  await Promise.all(site.machines.flatMap(({ services }) => services.map(({ finished }) => finished)));
  if (process.exitCode !== 1) rmSync(folder, { recursive: true, maxRetries: 5 });
  process.exit();
}

if (options.help) print(help);
else if (options.inside === undefined) enterNamespaces();
else await main(options.inside);
