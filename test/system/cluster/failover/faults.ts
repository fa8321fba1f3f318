import assert from "node:assert/strict";
import { connectOnce } from "./devices.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";
import { until } from "./until.ts";

/** Begins a fault on a machine, and returns the function that ends it. */
export type Fault = (machine: Machine, site: Site) => Promise<Repair> | Repair;

type Repair = () => unknown;

function cable(state: "pulled" | "silent"): Fault {
  return (machine) => {
    machine.setCable(state);
    return () => machine.setCable("plugged");
  };
}

/** The faults by name. */
export const faults: Readonly<Record<string, Fault>> = {
  power(machine, site) {
    machine.powerOff();
    return async () => {
      await machine.powerOn();
      machine.startAkasa();
      if (machine !== site.witness) machine.startKeepalived();
    };
  },
  /** The machine is lost with its disk. Its removal ends the access of its keys, and an empty machine joins. */
  loss(machine, site) {
    machine.powerOff();
    return async () => {
      const member = site.active;
      const keys = "--cert akasa-data/managed/cluster-ca/node.crt --key akasa-data/managed/cluster-ca/node.key";
      const readEtcd = ({ address }: Machine): Promise<string> =>
        machine.shell(`curl -sk -m 20 --noproxy '*' ${keys} https://${address}:7884/version || echo rejected`);
      await machine.powerOn();
      assert.match(await readEtcd(member), /etcdserver/);
      await member.shell(`akasa cluster leave ${machine.address}`);
      for (const other of site.machines) if (other !== machine) assert.equal(await readEtcd(other), "rejected");
      await machine.shell("rm -rf akasa.yaml akasa-data akasa-ca.crt");
      await site.join(machine, member, machine === site.witness ? "witness" : "node");
      if (machine !== site.witness) machine.startKeepalived();
    };
  },
  cable: cable("pulled"),
  switch: cable("silent"),
  async crash(machine) {
    await machine.akasa.stop("SIGKILL");
    return () => machine.startAkasa();
  },
  freeze(machine) {
    machine.akasa.signal("SIGSTOP");
    return () => machine.akasa.signal("SIGCONT");
  },
  /** The node loses the other machines, but still reaches its clients and sends VRRP advertisements. */
  async isolation(machine, { machines, login }) {
    const direct = { host: machine.address, servername: "localhost" };
    let isClosed = false;
    await until("a clean session connects", async () => {
      (await connectOnce(login, direct)).once("close", () => (isClosed = true));
      return true;
    });
    const others = machines.filter((other) => other !== machine);
    const routes = (verb: string): Promise<string> =>
      machine.shell(others.map(({ address }) => `ip route ${verb} blackhole ${address}`).join("\n"));
    await routes("add");
    return async () => {
      await until("the isolated node disconnects a clean session", () => isClosed);
      await assert.rejects(connectOnce(login, direct), "the isolated node accepts a clean session");
      await until("the isolated node refuses TCP connections", async () => {
        const error: unknown = await connectOnce(login, direct).catch((reason: unknown) => reason);
        return error instanceof Error && "code" in error && error.code === "ECONNREFUSED";
      });
      await routes("delete");
      await until("the node accepts clients again", async () => Boolean((await connectOnce(login, direct)).end()));
    };
  },
  /** A second machine fails for a while, so that the remaining node closes its listeners and must reopen them. */
  quorum(machine, site) {
    machine.setCable("silent");
    return async () => {
      const { active, witness } = site;
      witness.setCable("silent");
      await until("no node has the address", () => !active.hasAddress);
      witness.setCable("plugged");
      await until("the remaining node has the address again", () => active.hasAddress);
      machine.setCable("plugged");
    };
  },
  upgrade(machine) {
    machine.akasa.signal("SIGTERM");
    return async () => {
      assert.equal((await machine.akasa.finished).exitCode, 0);
      machine.isUpgraded = true;
      machine.startAkasa();
    };
  },
};
