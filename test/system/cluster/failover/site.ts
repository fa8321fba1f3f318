// Grows a single broker with data into two nodes and a witness.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { loadConfig } from "../../../../src/foundation/config/mod.ts";
import { connectOnce, type Login, subscribers } from "./devices.ts";
import { createSwitch, floatingAddress, Machine } from "./machine.ts";
import { until } from "./until.ts";

/** The message that the single broker has queued for each subscriber. */
export const oldMessage = "t/old queued";

interface Status {
  readonly unreadyReason: string | null;
  readonly drift: readonly object[];
  readonly wireVersion: number;
  readonly etcd: { readonly failuresTolerated: number };
  readonly nodes: readonly { readonly state: string; readonly shards: number }[];
}

/** The quick start's commands, for a folder instead of the Debian package's service. */
function quickStartCommands(): string[] {
  const page = readFileSync(join(import.meta.dirname, "../../../../docs/quickstart/failover.md"), "utf8");
  return (page.match(/^akasa cluster .*/gm) ?? []).map((line) => line.replace(/ --service|\/etc\/akasa\//, ""));
}

/** The three machines. */
export class Site {
  readonly machines: readonly [Machine, Machine, Machine];
  login: Login = { caFile: "", password: "" };
  #apiKey = "";

  constructor(folder: string) {
    this.machines = [new Machine(1, folder), new Machine(2, folder), new Machine(3, folder)];
  }

  /** The node that has the floating address. */
  get active(): Machine {
    return this.machines[this.machines[0].hasAddress ? 0 : 1];
  }

  get standby(): Machine {
    return this.machines[this.machines[0].hasAddress ? 1 : 0];
  }

  get witness(): Machine {
    return this.machines[2];
  }

  /** @param third `node` makes the third machine a storage node without clients, for comparison */
  async build(third: "witness" | "node"): Promise<void> {
    createSwitch();
    for (const machine of this.machines) await machine.powerOn();
    await this.#runSingleBroker(this.machines[0]);
    await this.grow(third);
  }

  /** Turns the stopped broker on the first machine into a cluster. */
  async grow(third: "witness" | "node"): Promise<void> {
    const [first, second] = this.machines;
    const [init = ""] = quickStartCommands();
    await first.shell(init);
    await first.startAkasa().line(/listening.*http/);
    await this.join(second, first, "node");
    await this.join(this.witness, first, third);
    for (const node of [first, second]) node.startKeepalived();
    await this.expectHealthy();
  }

  /** Adds an empty machine to the cluster of `member`, and starts it. */
  async join(machine: Machine, member: Machine, role: "witness" | "node"): Promise<void> {
    const command = quickStartCommands()[role === "node" ? 1 : 2]?.replace(this.machines[0].address, member.address);
    await machine.shell(`echo ${await member.shell("akasa cluster token")} | ${command}`);
    await machine.startAkasa().line(/running as a witness|listening.*http/);
  }

  async status(node: Machine): Promise<Status> {
    const url = "https://127.0.0.1:8881/api/v1/cluster";
    return JSON.parse(
      await node.shell(`curl -sfk -m 5 --noproxy '*' -H 'Authorization: Bearer ${this.#apiKey}' ${url}`),
    );
  }

  /** Resolves when any machine may fail, and exactly one node has the address. */
  async expectHealthy(): Promise<void> {
    for (const node of this.machines.slice(0, 2)) {
      const isReady = async (): Promise<boolean> => {
        const { unreadyReason, etcd, nodes } = await this.status(node);
        const isSettled = nodes.every(({ state, shards }) => state === "running" && shards === 1);
        return unreadyReason === null && etcd.failuresTolerated === 1 && isSettled;
      };
      await until(`${node.address} is ready`, isReady, 1000);
    }
    await until("one node has the address", () => this.active.hasAddress && !this.standby.hasAddress);
  }

  /** Moves etcd's leadership to a machine, which makes its failure the slowest case. */
  async makeLeader({ address }: Machine): Promise<void> {
    const [first] = this.machines;
    const { tls } = loadConfig({ file: join(first.folder, "akasa.yaml"), env: {} }).config.cluster ?? assert.fail();
    const files = `--cacert ${tls?.ca_file} --cert ${tls?.cert_file} --key ${tls?.key_file}`;
    const call = (host: string, path: string, body: string): Promise<string> =>
      first.shell(`curl -s -m 5 --noproxy '*' ${files} -d '${body}' https://${host}:7884/v3/maintenance/${path}`);
    await until(`${address} leads etcd`, async () => {
      const { header, leader } = JSON.parse(await call(address, "status", "{}"));
      if (leader === header.member_id) return true;
      for (const other of this.machines)
        await call(other.address, "transfer-leadership", JSON.stringify({ targetID: header.member_id }));
      return false;
    });
  }

  async #runSingleBroker(machine: Machine): Promise<void> {
    await machine.shell(`akasa init --yes --host ${floatingAddress}; cp akasa-ca.crt ..`);
    await machine.startAkasa().line(/listening.*http/);
    const password = await machine.shell("akasa users add device --generate");
    this.login = { caFile: join(machine.folder, "../akasa-ca.crt"), password };
    this.#apiKey = await machine.shell("akasa api-keys create status --role viewer");
    const direct = { host: machine.address, servername: "localhost" };
    for (const clientId of subscribers) {
      const client = await connectOnce(this.login, { ...direct, clientId, clean: false });
      await client.subscribeAsync("t/#", { qos: 1 });
      await client.endAsync();
    }
    const publisher = await connectOnce(this.login, direct);
    await publisher.publishAsync("t/old", "queued", { qos: 1 });
    await publisher.endAsync();
    await machine.akasa.stop();
  }
}
