import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { akasaMain } from "./akasa-main.ts";
import type { ConfigSettings } from "../../src/foundation/config/mod.ts";
import { askEtcd, etcdArguments, etcdOf, needEtcd } from "./etcd.ts";
import { freePort, freePortRow } from "./free-ports.ts";
import type { Release } from "./next-release.ts";
import { transportUnderTest } from "./transport-under-test.ts";

/** Where what runs on one machine listens, as `host:port`. */
export interface MachineAddresses {
  /** For other nodes. */
  readonly node: string;
  /** For clients. */
  readonly mqtt: string;
  readonly etcd: string;
  readonly etcdPeer: string;
}

/** The machines of a cluster, which may all be this one. */
export interface MachineSite {
  readonly machines: readonly MachineAddresses[];
  /** Has a program, which `argv` begins with, run on a machine. */
  at(machine: number, argv: readonly string[]): readonly string[];
}

/** What runs on each machine: Akasa and a member of etcd. */
export type MachineProgram = "node" | "etcd";

/** How {@link ClusterMachines} are set up. */
export interface ClusterMachinesOptions {
  /** Has a folder for each machine, by its number, with what its programs keep. */
  readonly folder: string;
  /** Gets what they print, in a file for each. */
  readonly logs: string;
  readonly leaseSeconds: number;
  /** True where the nodes run the members of etcd, and start them again. Default: these run by themselves. */
  readonly ownEtcd?: boolean;
  /** So many machines store and have a member of etcd, the first ones. Default: all. */
  readonly stores?: number;
  /** Further settings of each node. */
  readonly settings?: ConfigSettings;
  /** Further keys of `cluster`, for the nodes of this checkout. */
  readonly clusterSettings?: {
    readonly drain_delay_seconds?: number;
    readonly bind_address?: string;
    readonly tls?: Readonly<Record<"ca_file" | "cert_file" | "key_file", string>>;
  };
  /** Settings that differ between machines. They take precedence over `settings`. */
  readonly settingsOf?: (machine: number) => ConfigSettings;
  /** Runs the nodes as a user's command does, for measurements; otherwise as is quickest to start. */
  readonly asInstalled?: boolean;
  /** Seconds that a start may take; default: 60. */
  readonly startSeconds?: number;
  /** How a machine's node starts the first time. */
  readonly firstStart?: (machine: number) => ProgramStart;
}

/** How one start of a program differs from others. */
export interface ProgramStart {
  /** Milliseconds by which the clock on the wall is ahead for it, or behind. */
  readonly aheadMilliseconds?: number;
  /** The release that a node pretends to be. Default: this release. */
  readonly release?: Release | undefined;
  /** The command-line entry point of another checkout. Default: this checkout. */
  readonly main?: string;
}

const installed = fileURLToPath(new URL("../../bin/akasa.js", import.meta.url));
const nextRelease = new URL("pretend-release.ts", import.meta.url).href;
const aheadClock = new URL("ahead-clock.ts", import.meta.url).href;
const savedCompileCache = new URL("saved-compile-cache.ts", import.meta.url).href;

/** As bin/akasa.js gives them. */
const installedFlags = ["--min-semi-space-size=8", "--max-semi-space-size=8", "--v8-pool-size=1"];

/** Milliseconds between two attempts to connect to a program that starts. */
const againMilliseconds = 50;

/** Seconds that a start may take, also of all at once beside other tests. */
const startSecondsMax = 60;

/**
 * A cluster as an operator has it: on each machine a node and a member of etcd, each a process that can be stopped,
 * killed, paused and started again.
 */
export class ClusterMachines implements AsyncDisposable {
  readonly site: MachineSite;
  readonly #options: ClusterMachinesOptions;
  readonly #running = new Map<string, ChildProcess>();
  readonly #killAtExit = (): void => {
    for (const child of this.#running.values()) child.kill("SIGKILL");
  };

  private constructor(site: MachineSite, options: ClusterMachinesOptions) {
    this.site = site;
    this.#options = options;
    process.once("exit", this.#killAtExit);
  }

  /**
   * Starts everything at the same time; resolves when all nodes take clients.
   * @throws SkipTest etcd is not installed
   */
  static async start(site: MachineSite, options: ClusterMachinesOptions): Promise<ClusterMachines> {
    needEtcd();
    const cluster = new ClusterMachines(site, options);
    mkdirSync(options.logs, { recursive: true });
    try {
      for (const machine of cluster.numbers) {
        mkdirSync(cluster.folderOf(machine), { recursive: true });
        cluster.run(machine, "etcd");
        cluster.run(machine, "node", options.firstStart?.(machine));
      }
      await Promise.all(cluster.numbers.map((machine) => cluster.listens(machine)));
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  /** The machines: 0, 1, 2... */
  get numbers(): readonly number[] {
    return [...this.site.machines.keys()];
  }

  /** Those that store. */
  get storing(): readonly number[] {
    return this.numbers.slice(0, this.#options.stores);
  }

  /** True if the nodes run the etcd members. */
  get hasOwnEtcd(): boolean {
    return this.#options.ownEtcd === true;
  }

  /** The directory with the programs' output. */
  get logs(): string {
    return this.#options.logs;
  }

  folderOf(machine: number): string {
    return join(this.#options.folder, `${machine}`);
  }

  /** Where a machine's node has its data. */
  dataOf(machine: number): string {
    return join(this.folderOf(machine), "data");
  }

  /** Where clients of a machine's node connect to. */
  endpointOf(machine: number): { readonly host: string; readonly port: number } {
    return endpoint((this.site.machines[machine] as MachineAddresses).mqtt);
  }

  isRunning(machine: number, program: MachineProgram): boolean {
    return this.#running.has(`${program}-${machine}`);
  }

  /** Process of a program that runs. */
  pidOf(machine: number, program: MachineProgram): number {
    const pid = program === "etcd" ? this.#etcdPid(machine) : (this.#running.get(`node-${machine}`)?.pid ?? null);
    if (pid === null) throw new Error(`${program} does not run on machine ${machine}`);
    return pid;
  }

  /** Starts a program, for the first time or again on what it has kept. */
  run(machine: number, program: MachineProgram, start: ProgramStart = {}): void {
    if (program === "etcd" && (this.#options.ownEtcd === true || !this.storing.includes(machine))) return;
    const name = `${program}-${machine}`;
    if (this.#running.has(name)) throw new Error(`${name} runs already`);
    const argv = program === "node" ? this.#nodeCommand(machine, start) : this.#etcdCommand(machine);
    const [command = "", ...words] = this.site.at(machine, argv);
    const log = openSync(join(this.#options.logs, `${name}.log`), "a");
    // Other tests want nothing stored; here the file says what is.
    const { AKASA_DURABILITY: _, ...others } = process.env;
    const env = {
      ...others,
      TEST_AHEAD_MILLISECONDS: `${start.aheadMilliseconds ?? 0}`,
      TEST_NODE_RELEASE: start.release,
    };
    const child = spawn(command, words, { stdio: ["ignore", log, log], env });
    closeSync(log);
    this.#running.set(name, child);
    child.once("exit", () => {
      if (this.#running.get(name) === child) this.#running.delete(name);
    });
  }

  /** Sends a program a signal; SIGSTOP and SIGCONT are how it hangs and goes on. */
  signal(machine: number, program: MachineProgram, name: NodeJS.Signals): void {
    const pid = program === "etcd" ? this.#etcdPid(machine) : this.pidOf(machine, program);
    if (pid !== null) process.kill(pid, name);
  }

  /** Ends a program and waits for its end: as a loss of power would, or by the signal that is given. */
  async end(machine: number, program: MachineProgram, by: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const child = this.#running.get(`${program}-${machine}`);
    if (child === undefined) return program === "etcd" ? this.signal(machine, program, by) : undefined;
    const ended = once(child, "exit");
    child.kill(by);
    await ended;
  }

  /** Resolves when a machine's node listens for clients. */
  async listens(machine: number): Promise<void> {
    const { startSeconds = startSecondsMax } = this.#options;
    const deadline = performance.now() + startSeconds * 1000;
    while (!(await accepts(this.endpointOf(machine)))) {
      if (!this.isRunning(machine, "node")) throw new Error(`node ${machine} has ended before it listened`);
      if (performance.now() > deadline) throw new Error(`node ${machine} did not listen in time`);
      await pause(againMilliseconds);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    process.off("exit", this.#killAtExit);
    await Promise.all(this.numbers.flatMap((machine) => [this.end(machine, "etcd"), this.end(machine, "node")]));
  }

  #etcdPid(machine: number): number | null {
    const isOwn = this.#options.ownEtcd === true;
    const pid = this.#running.get(`${isOwn ? "node" : "etcd"}-${machine}`)?.pid ?? null;
    return isOwn && pid !== null ? etcdOf(pid) : pid;
  }

  #nodeCommand(machine: number, { aheadMilliseconds = 0, release, main }: ProgramStart): readonly string[] {
    const { machines } = this.site;
    const { node, mqtt } = machines[machine] as MachineAddresses;
    const {
      leaseSeconds,
      settings = {},
      asInstalled = false,
      ownEtcd = false,
      stores = machines.length,
    } = this.#options;
    const config: ConfigSettings = {
      listeners: { mqtt: { addr: mqtt } },
      auth: { enable: false },
      durability: "quorum",
      data_dir: this.dataOf(machine),
      cluster: {
        nodes: machines.map((each) => each.node),
        node,
        etcd: ownEtcd ? [] : machines.slice(0, stores).map((each) => `http://${each.etcd}`),
        // The oldest releases have another name for this key.
        ...(main === undefined || stores !== machines.length ? { storage_nodes: stores } : {}),
        lease_seconds: leaseSeconds,
        trusted_network: true,
        ...(main === undefined ? { drain_delay_seconds: 0, ...this.#options.clusterSettings } : {}),
      },
      ...transportUnderTest(),
      ...settings,
      ...this.#options.settingsOf?.(machine),
    };
    const file = join(this.#options.logs, `node-${machine}.yaml`);
    writeFileSync(file, JSON.stringify(config));
    const clock = aheadMilliseconds === 0 ? [] : ["--import", aheadClock];
    const preloads = release === undefined ? clock : [...clock, "--import", nextRelease];
    const entry = main ?? akasaMain;
    const program = asInstalled
      ? [...installedFlags, ...preloads, main ?? installed]
      : ["--import", savedCompileCache, ...preloads, entry];
    return [process.execPath, ...program, "start", "--config", file];
  }

  #etcdCommand(machine: number): readonly string[] {
    const { machines } = this.site;
    const { etcd, etcdPeer } = machines[machine] as MachineAddresses;
    const peers = machines
      .slice(0, this.#options.stores)
      .map((each, number) => `m${number}=http://${each.etcdPeer}`)
      .join(",");
    const urls = { name: `m${machine}`, peers, client: `http://${etcd}`, peer: `http://${etcdPeer}` };
    return etcdArguments(join(this.folderOf(machine), "etcd"), urls);
  }
}

/** So many machines that are all this one. */
export async function loopbackMachines(count: number): Promise<MachineSite> {
  const machines: MachineAddresses[] = [];
  while (machines.length < count) {
    // As a node has them that runs its etcd itself.
    const first = await freePortRow(3);
    const ports = [first, first + 1, first + 2, await freePort()];
    const [node = "", etcd = "", etcdPeer = "", mqtt = ""] = ports.map((port) => `127.0.0.1:${port}`);
    machines.push({ node, mqtt, etcd, etcdPeer });
  }
  return { machines, at: (_, argv) => argv };
}

/** The machine whose member of etcd leads the others; null: none does, or none of those that are asked answers. */
export async function leadingMachine({ site, storing }: ClusterMachines): Promise<number | null> {
  for (const machine of storing) {
    const member = site.machines[machine] as MachineAddresses;
    const status = (await askEtcd(member, "maintenance/status").catch(() => ({}))) as EtcdStatus;
    if (status.leader !== undefined && status.leader === status.header?.member_id) return machine;
  }
  return null;
}

interface EtcdStatus {
  readonly leader?: string;
  readonly header?: { readonly member_id: string };
}

function endpoint(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  return { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) };
}

function accepts(place: { readonly host: string; readonly port: number }): Promise<boolean> {
  const socket = connect(place);
  return new Promise<boolean>((resolve) => {
    socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
  }).finally(() => socket.destroy());
}

function pause(milliseconds: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, milliseconds));
}
