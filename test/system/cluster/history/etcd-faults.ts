// Faults of one etcd member, and the upgrade of etcd.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../../kit/akasa-main.ts";
import { leadingMachine } from "../../../kit/cluster-machines.ts";
import { askEtcd, damageMember, memberFolderIn, needShippedEtcd } from "../../../kit/etcd.ts";
import { run } from "../../../kit/mod.ts";
import { Changes } from "./changes.ts";
import type { Fault, World } from "./faults.ts";

/** Longer than the lease, so that a stalled leader sees all leases expire. */
function stallSeconds({ leaseSeconds = 3 }: World): number {
  return leaseSeconds + 4;
}

async function ask({ machines }: World, machine: number, path: string, body: object = {}) {
  const response = await askEtcd(machines.site.machines[machine] ?? { etcd: "" }, path, body).catch(() => ({}));
  return response as { readonly header?: { readonly member_id: string } };
}

/** Waits until a machine's member serves linearizable reads, and returns its ID. */
function healthyMember(world: World, machine: number): Promise<string> {
  const read = async () => (await ask(world, machine, "kv/range", { key: "YQ==" })).header?.member_id ?? null;
  return new Changes(world.patienceSeconds).attempts(read, () => `the etcd member of machine ${machine} is healthy`);
}

async function makeLeader(world: World, machine: number): Promise<void> {
  const targetID = await healthyMember(world, machine);
  const transfer = async (): Promise<true | null> => {
    const leader = await leadingMachine(world.machines);
    if (leader !== null && leader !== machine)
      await ask(world, leader, "maintenance/transfer-leadership", { targetID });
    return leader === machine || null;
  };
  await new Changes(world.patienceSeconds).attempts(transfer, () => `machine ${machine} has the etcd leader`);
}

/** Waits for the recovery, and then acts as the operator, without whom a node stops replacing its member. */
async function awaitRepair(world: World, machine: number): Promise<void> {
  await healthyMember(world, machine);
  const copies = globSync(`${memberFolderIn(world.machines.dataOf(machine))}.damaged-*`);
  for (const copy of copies) rmSync(copy, { recursive: true });
}

const oneMember = { isSingleNode: true, needsMember: true } as const;

/** By name. */
export const etcdFaults: Readonly<Record<string, Fault>> = {
  "disk-stalls": {
    ...oneMember,
    what: "each fsync of the etcd leader on machine N takes seconds",
    // Only root may trace a process that is not its child.
    isPossible: () => process.getuid?.() === 0 && spawnSync("strace", ["true"]).status === 0,
    async strike(world, machine) {
      await makeLeader(world, machine);
      const delay = ["-e", "trace=fdatasync", "-e", `inject=fdatasync:delay_enter=${stallSeconds(world)}s`];
      const strace = spawn("strace", ["-f", ...delay, "-p", `${world.machines.pidOf(machine, "etcd")}`]);
      const ended = once(strace, "close");
      const changes = new Changes(world.patienceSeconds);
      let output = "";
      strace.stderr.on("data", (chunk: Buffer) => (output += chunk.toString()));
      const prints = (text: string): Promise<true> =>
        changes.attempts(
          () => Promise.resolve(output.includes(text) || null),
          () => `strace prints ${text}: ${output}`,
        );
      await prints("fdatasync");
      return async () => {
        await prints("DELAYED");
        strace.kill();
        await ended;
        await healthyMember(world, machine);
      };
    },
  },
  "leader-hangs": {
    ...oneMember,
    what: "the etcd leader on machine N is frozen",
    async strike(world, machine) {
      await makeLeader(world, machine);
      world.machines.signal(machine, "etcd", "SIGSTOP");
      const until = performance.now() + stallSeconds(world) * 1000;
      return async () => {
        const isOver = () => Promise.resolve(performance.now() > until || null);
        await new Changes(world.patienceSeconds).attempts(isOver, () => "the freeze has outlasted a lease");
        world.machines.signal(machine, "etcd", "SIGCONT");
        await healthyMember(world, machine);
      };
    },
  },
  "member-damaged": {
    ...oneMember,
    what: "the write-ahead log of the etcd member on machine N is damaged",
    isPossible: ({ machines }) => machines.hasOwnEtcd,
    async strike(world, machine) {
      const before = await healthyMember(world, machine);
      damageMember(world.machines.dataOf(machine));
      await world.machines.end(machine, "etcd");
      return async () => {
        await awaitRepair(world, machine);
        assert.notEqual(await healthyMember(world, machine), before);
      };
    },
  },
  "member-restored": {
    ...oneMember,
    what: "the etcd member on machine N is restored from an earlier snapshot of its disk",
    isPossible: ({ machines }) => machines.hasOwnEtcd,
    async strike(world, machine) {
      const { machines } = world;
      const [folder, snapshot] = [memberFolderIn(machines.dataOf(machine)), join(machines.logs, "snapshot")];
      world.restored = [...(world.restored ?? []), machine];
      await makeLeader(world, (machine + 1) % machines.storing.length);
      machines.signal(machine, "etcd", "SIGSTOP");
      cpSync(folder, snapshot, { recursive: true, filter: (path) => !path.endsWith(".tmp") });
      machines.signal(machine, "etcd", "SIGCONT");
      return async () => {
        machines.signal(machine, "etcd", "SIGSTOP");
        rmSync(folder, { recursive: true });
        cpSync(snapshot, folder, { recursive: true });
        rmSync(snapshot, { recursive: true });
        await machines.end(machine, "etcd");
        await awaitRepair(world, machine);
      };
    },
  },
  "etcd-upgrade": {
    what: "etcd is upgraded to the current version",
    isPossible: ({ hasOldEtcd }) => hasOldEtcd === true,
    async strike(world, machine) {
      const { machines, patienceSeconds } = world;
      // As with a new image, the nodes get the new versions in a rolling restart.
      needShippedEtcd();
      for (const each of machines.storing) {
        await machines.end(each, "node", "SIGTERM");
        machines.run(each, "node", { release: world.releases.get(each) });
        await machines.listens(each);
      }
      const args = [akasaMain, "cluster", "upgrade-etcd", "--config", join(machines.logs, `node-${machine}.yaml`)];
      const upgrade = run(process.execPath, args, { within: 5 * patienceSeconds * 1000 });
      return async () => {
        const { exitCode, output, errors } = await upgrade.finished;
        assert.equal(exitCode, 0, output + errors);
      };
    },
  },
};
