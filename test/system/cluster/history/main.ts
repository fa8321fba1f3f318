import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { isBuildCurrent } from "../../../../scripts/current-build.ts";
import { SeededRandom } from "../../../../src/foundation/base/mod.ts";
import { ClusterMachines, loopbackMachines, type MachineSite } from "../../../kit/cluster-machines.ts";
import { needEtcd } from "../../../kit/etcd.ts";
import { bindAddress, ShapedLinks } from "../../../kit/shaped-links.ts";
import { SkipTest } from "../../../kit/skip-test.ts";
import { temporaryFolder } from "../../../kit/temporary-folder.ts";
import { startLoadBalancer } from "../load-balancers.ts";
import { SplitNetwork } from "../split-network.ts";
import { faultsWithTls, NodeCertificate } from "./certificate-faults.ts";
import { deploy } from "./deployment.ts";
import { type Fault, faults, type World } from "./faults.ts";
import { History } from "./history.ts";
import { smallQuotaBytes } from "./lifecycle-faults.ts";
import { streamSettings } from "./streams.ts";

const usage = `node test/system/cluster/history/main.ts [options]

Machines with a node and a member of etcd, under load. In each round something goes wrong and is put right; then
everything that was acknowledged has to be there. Ends at the first broken promise, with what it was.
Clients act at random times on random nodes, independently of the fault. The nodes run from dist/ if it is up to date.

  --rounds N       (default 10); every fault occurs once before any is repeated
  --seed N         chooses what goes wrong, and where (default: another one each time; it is printed)
  --faults LIST    only these of: ${Object.keys(faults).join(", ")}
  --serving N      machines beside the three that store, which only serve clients (default 0)
  --shards N       shards on each node (default 1)
  --own-etcd       the nodes run the members of etcd; otherwise these run by themselves
  --tls            --own-etcd with mutual TLS, and by default the faults ${faultsWithTls}
  --shaped-links   --own-etcd on loopback behind proxies, for the faults with delay, bandwidth and stalls
  --deployed-files the users and access rules are files of the operator, instead of managed files
  --haproxy        the clients that move connect through HAProxy
  --lease N        seconds after which a silent node counts as dead (default 3); stalls of etcd outlast them
  --patience N     seconds that anything may take (default 60); more where much else runs on this machine
  --overloaded     does not check the clients of healthy nodes, because any node may lose its lease
  --logs FOLDER    keeps there what the programs print

TEST_ETCD=debian starts on Debian's etcd 3.4, which etcd-upgrade needs together with --own-etcd.
Root gets networks that can be cut, and disks that can be full; nothing of them is to be seen outside.
`;

interface Words {
  readonly rounds: number;
  readonly seed: number;
  readonly names: readonly string[];
  readonly serving: number;
  readonly shards: number;
  readonly ownEtcd: boolean;
  readonly hasTls: boolean;
  readonly hasShapedLinks: boolean;
  readonly hasBalancer: boolean;
  readonly hasDeployedFiles: boolean;
  readonly lease: number;
  readonly patience: number;
  readonly isOverloaded: boolean;
  readonly logs: string | undefined;
  /** Folder for the machines, where this process has networks and disks of its own. */
  readonly inside: string | undefined;
}

function readWords(): Words | null {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: "10" },
      seed: { type: "string", default: `${Date.now() % 1_000_000}` },
      faults: { type: "string" },
      tls: { type: "boolean", default: false },
      "shaped-links": { type: "boolean", default: false },
      haproxy: { type: "boolean", default: false },
      "deployed-files": { type: "boolean", default: false },
      serving: { type: "string", default: "0" },
      shards: { type: "string", default: "1" },
      "own-etcd": { type: "boolean", default: false },
      lease: { type: "string", default: "3" },
      patience: { type: "string", default: "60" },
      overloaded: { type: "boolean", default: false },
      logs: { type: "string" },
      inside: { type: "string" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return null;
  const names = (values.faults ?? (values.tls ? faultsWithTls : Object.keys(faults).join(","))).split(",");
  const wrong = names.find((name) => !Object.hasOwn(faults, name));
  if (wrong !== undefined) throw new Error(`no fault ${wrong}: there are ${Object.keys(faults).join(", ")}`);
  const numbers = [values.rounds, values.seed, values.lease, values.patience, values.serving].map(Number);
  const [rounds = 0, seed = 0, lease = 0, patience = 0, serving = 0] = numbers;
  return {
    rounds,
    seed,
    names,
    serving,
    shards: Number(values.shards),
    ownEtcd: values["own-etcd"] || values.tls || values["shaped-links"],
    hasShapedLinks: values["shaped-links"],
    hasBalancer: values.haproxy,
    hasDeployedFiles: values["deployed-files"],
    hasTls: values.tls,
    lease,
    patience,
    isOverloaded: values.overloaded,
    logs: values.logs,
    inside: values.inside,
  };
}

/** What one of several processes sees that nobody else does; all end with the first one. */
const ownWorld = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

/** Runs this program where it has networks and disks of its own; answers its exit code. */
async function runInside({ seed }: Words, folder: string): Promise<number> {
  const program = [process.execPath, fileURLToPath(import.meta.url), ...process.argv.slice(2)];
  const words = [...ownWorld, ...program, `--seed=${seed}`, `--inside=${folder}`];
  // It ends with its standard input, and so with this process, however that ends.
  const child = spawn("unshare", words, { stdio: ["pipe", "inherit", "inherit"] });
  const [code] = (await once(child, "exit")) as [number | null];
  return code ?? 1;
}

function mayHaveOwnWorld(): boolean {
  return spawnSync("unshare", [...ownWorld, "ip", "link", "add", "n", "type", "bridge"]).status === 0;
}

/** Selects the build and a compile cache, as the test runner does. Returns false if the runner has done so. */
function selectProgram(): boolean {
  const cache = new URL("../../../node_modules/.cache/compiled", import.meta.url);
  process.env["NODE_COMPILE_CACHE"] ??= fileURLToPath(cache);
  if (process.env["TEST_PROGRAM"] !== undefined) return false;
  process.env["TEST_PROGRAM"] = isBuildCurrent() ? "build" : "source";
  return true;
}

/** Machines that store. */
const stores = 3;

const diskMegabytes = 400;

/** Machines with networks that can be cut, and disks that can be full. */
async function separateMachines(folder: string, count: number): Promise<{ site: MachineSite; network: SplitNetwork }> {
  const network = await SplitNetwork.make(count, { isInside: true, within: 86_400_000 });
  const machines = network.nodes.map((node, machine) => {
    const host = node.slice(0, node.lastIndexOf(":"));
    return { node, mqtt: network.mqtt[machine] ?? "", etcd: `${host}:7884`, etcdPeer: `${host}:7885` };
  });
  for (const machine of machines.keys()) {
    const path = join(folder, `${machine}`);
    mkdirSync(path, { recursive: true });
    const { stderr } = spawnSync("mount", ["-t", "tmpfs", "-o", `size=${diskMegabytes}m`, "tmpfs", path]);
    if (stderr.length > 0) throw new Error(`no disk for machine ${machine}: ${stderr.toString()}`);
  }
  return { site: { machines, at: (machine, argv) => network.at(machine, argv) }, network };
}

/** In a history of this length, the cluster has to confirm each action at least once. */
const roundsForAllActions = 5;

const toldLines = 30;

/** The last lines of each program. */
function lastWords(logs: string): string {
  return readdirSync(logs)
    .filter((name) => name.endsWith(".log"))
    .map(
      (name) =>
        `--- ${name}\n${readFileSync(join(logs, name), "utf8").trimEnd().split("\n").slice(-toldLines).join("\n")}`,
    )
    .join("\n");
}

async function run(words: Words): Promise<number> {
  const { rounds, seed, names, serving, shards, ownEtcd, lease, patience, logs, inside } = words;
  const folder = inside ?? temporaryFolder("history");
  const logFolder = logs ?? join(folder, "logs");
  const random = new SeededRandom(seed);
  const separate = inside === undefined ? null : await separateMachines(folder, stores + serving);
  const site = separate?.site ?? (await loopbackMachines(stores + serving));
  if (names.includes("node-long-down")) process.env["ETCD_QUOTA_BACKEND_BYTES"] = `${smallQuotaBytes}`;
  const certificate = words.hasTls ? new NodeCertificate(site) : undefined;
  await using links = words.hasShapedLinks ? await ShapedLinks.start(site) : undefined;
  const deployment = await deploy(site, folder, words.hasDeployedFiles ? "deployed" : "managed");
  await using machines = await ClusterMachines.start(site, {
    folder,
    logs: logFolder,
    ownEtcd,
    stores,
    leaseSeconds: lease,
    startSeconds: patience,
    settingsOf: deployment.settingsOf,
    settings: { shards, max_packet_size_server: 16_000_000, ...streamSettings },
    clusterSettings: links === undefined ? {} : { bind_address: bindAddress },
  });
  // An isolated node still listens, so only the readiness check keeps clients away from it.
  const httpPorts = deployment.apis.map((api) => Number(api.split(":").at(-1)));
  await using balancer = words.hasBalancer ? await startLoadBalancer("haproxy", site, httpPorts) : undefined;
  const world: World = {
    machines,
    deployment,
    network: separate?.network ?? null,
    links,
    balancer,
    random,
    patienceSeconds: patience,
    leaseSeconds: lease,
    certificate,
    filled: new Set(),
    releases: new Map(),
    checksHealthy: !words.isOverloaded,
    hasOldEtcd: ownEtcd && process.env["TEST_ETCD"] === "debian",
  };
  const history = await History.begin(world);
  const possible = names
    .map((name) => faults[name] as Fault)
    .filter(({ needsSeparation }) => needsSeparation !== true || separate !== null)
    .filter(({ isPossible }) => isPossible?.(world) ?? true);
  if (possible.length === 0) throw new SkipTest("none of these faults is possible with these options");
  const omitted = names.filter((name) => !possible.includes(faults[name] as Fault));
  process.stdout.write(`etcd: ${needEtcd()}\nfaults that are not possible here: ${omitted.join(", ") || "none"}\n`);
  // A generator of its own, because the history draws a timing-dependent number of values.
  const plan = new SeededRandom(seed);
  const unused: Fault[] = [];
  for (let round = 1; round <= rounds; round++) {
    if (unused.length === 0) unused.push(...possible);
    const fault = unused.splice(plan.below(unused.length), 1)[0] as Fault;
    const machine = plan.below(fault.needsMember === true ? stores : machines.numbers.length);
    const what = `round ${round} (seed ${seed}): ${fault.what.replace(/\bN\b/, `${machine}`)}`;
    const since = performance.now();
    try {
      await history.round(fault, machine);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      process.stdout.write(`${what} (${history.phases})\n${reason}\n${lastWords(logFolder)}\n`);
      return 1;
    }
    process.stdout.write(`${what}: ${((performance.now() - since) / 1000).toFixed(1)} s (${history.phases})\n`);
  }
  await history.end();
  const counts = Array.from(history.confirmed, ([name, count]) => `${name} ${count}`);
  process.stdout.write(`acknowledged messages: ${history.acknowledged}\nconfirmed actions: ${counts.join(", ")}\n`);
  // An action that is always refused checks nothing.
  return rounds >= roundsForAllActions && [...history.confirmed.values()].includes(0) ? 1 : 0;
}

async function main(): Promise<number> {
  const words = readWords();
  if (words === null) {
    process.stdout.write(usage);
    return 0;
  }
  // The kit has already read the variables.
  if (selectProgram())
    process.execve?.(process.execPath, [process.execPath, ...process.execArgv, ...process.argv.slice(1)]);
  if (words.inside !== undefined) process.stdin.resume().on("end", () => process.exit(1));
  else if (!words.hasShapedLinks && mayHaveOwnWorld()) return runInside(words, temporaryFolder("history"));
  return run(words);
}

try {
  process.exit(await main());
} catch (error) {
  if (!(error instanceof SkipTest)) throw error;
  process.stdout.write(`skipped: ${error.message}\n`);
  // Its standard input would keep it, and whoever waits for it.
  process.exit();
}
