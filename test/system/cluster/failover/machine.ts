// A machine is a network namespace with one cable to a bridge. This process and the clients are on the bridge.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../../kit/akasa-main.ts";
import { type RealClient, run } from "../../../kit/real-clients.ts";

/** The address in the shipped keepalived.conf, which runs unchanged. */
export const floatingAddress = "192.0.2.10";

/** Milliseconds after which a program that still runs is stuck. */
export const within = 3_600_000;

const keepalivedFile = join(import.meta.dirname, "../../../../packaging/keepalived/keepalived.conf");
const nextRelease = new URL("../../../kit/pretend-release.ts", import.meta.url).href;
/** The options of bin/akasa.js. */
const nodeOptions = ["--min-semi-space-size=8", "--max-semi-space-size=8", "--v8-pool-size=1"];

function ip(...commands: readonly string[]): void {
  execFileSync("ip", ["-batch", "-"], { input: commands.join("\n") });
}

/** Call once, in a new network namespace. */
export function createSwitch(): void {
  ip("link set lo up", "link add lan address 02:00:00:00:01:00 type bridge");
  ip("address add 192.0.2.100/24 dev lan", "link set lan up");
}

/** One of the three machines. */
export class Machine {
  readonly address: string;
  readonly folder: string;
  /** True: Akasa starts as a release with new wire and log versions. */
  isUpgraded = false;
  /** The entry point of the installed release. */
  main: string = akasaMain;
  /** Every run of Akasa and keepalived. Each appends to a log in the folder when it ends. */
  readonly services: RealClient[] = [];
  readonly #number: number;
  /** The process that holds the namespace; empty without power. */
  #pid = "";
  #akasa: RealClient | null = null;

  constructor(number: number, parent: string) {
    this.#number = number;
    this.address = `192.0.2.${number}`;
    this.folder = join(parent, `machine-${number}`);
    mkdirSync(this.folder);
  }

  get akasa(): RealClient {
    return this.#akasa ?? assert.fail("Akasa has not started");
  }

  get hasAddress(): boolean {
    return this.#pid !== "" && readFileSync(`/proc/${this.#pid}/net/fib_trie`, "utf8").includes(`${floatingAddress}\n`);
  }

  /** The processes on this machine. */
  get pids(): number[] {
    const namespace = readlinkSync(`/proc/${this.#pid}/ns/net`);
    return readdirSync("/proc").flatMap((pid) => {
      try {
        return readlinkSync(`/proc/${pid}/ns/net`) === namespace ? [Number(pid)] : [];
      } catch {
        // The entry is no process, or the process has exited.
        return [];
      }
    });
  }

  async powerOn(): Promise<void> {
    const script = "mount -t tmpfs none /run; echo $$; exec sleep infinity";
    this.#pid = await run("unshare", ["--net", "--mount", "sh", "-ec", script], { within }).line(/^\d+$/);
    const peer = `name eth0 address 02:00:00:00:00:0${this.#number} netns ${this.#pid}`;
    ip(`link add port${this.#number} type veth peer ${peer}`);
    this.setCable("plugged");
    await this.shell(`ip link set lo up; ip address add ${this.address}/24 dev eth0; ip link set eth0 up`);
  }

  /** No packet leaves the machine any more, and its connections are forgotten. */
  powerOff(): void {
    if (this.#pid === "") return;
    ip(`link delete port${this.#number}`);
    for (const pid of this.pids) {
      try {
        process.kill(pid, "SIGKILL");
      } catch {
        // The process has exited with its parent.
      }
    }
    this.#pid = "";
  }

  /** `silent`: the machine keeps its carrier, as behind a failed switch. */
  setCable(state: "plugged" | "pulled" | "silent"): void {
    ip(`link set port${this.#number} ${{ plugged: "master lan up", pulled: "down", silent: "nomaster" }[state]}`);
  }

  /** Runs a script in the machine's folder, with the command `akasa`, and returns its output. */
  async shell(script: string): Promise<string> {
    const command = `akasa() { "${process.execPath}" "${this.main}" "$@"; }`;
    const { exitCode, output, errors } = await this.#run(["sh", "-ec", `${command}\n${script}`]).finished;
    assert.equal(exitCode, 0, `${script}\n${output}${errors}`);
    return output.trim();
  }

  startAkasa(): RealClient {
    const node = this.isUpgraded
      ? ["env", "TEST_NODE_RELEASE=next", process.execPath, "--import", nextRelease]
      : [process.execPath];
    const main = this.isUpgraded ? akasaMain : this.main;
    return (this.#akasa = this.#service("akasa", [...node, ...nodeOptions, main, "start", "--config", "akasa.yaml"]));
  }

  startKeepalived(): void {
    this.#service("keepalived", ["/usr/sbin/keepalived", "-nlGP", "-f", keepalivedFile]);
  }

  #service(name: string, argv: readonly string[]): RealClient {
    const service = this.#run(argv);
    const file = join(this.folder, `${name}.log`);
    void service.finished.then(({ output, errors }) => writeFileSync(file, output + errors, { flag: "a" }));
    this.services.push(service);
    return service;
  }

  #run(argv: readonly string[]): RealClient {
    return run("nsenter", ["--target", this.#pid, "--net", "--mount", "env", "-C", this.folder, ...argv], { within });
  }
}
