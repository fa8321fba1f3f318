// Faults from the operation of a cluster: drains, upgrades, long outages and a full etcd.
import assert from "node:assert/strict";
import type { IClientOptions } from "mqtt";
import { askEtcd } from "../../../kit/etcd.ts";
import { Changes } from "./changes.ts";
import { type Visit, visit } from "./clients.ts";
import type { Fault, World } from "./faults.ts";

/** etcd's quota in histories with `node-long-down`. The log is retained up to a quarter of it. */
export const smallQuotaBytes: number = 32 * 1024 * 1024;

const ballast = Buffer.alloc(256 * 1024);

const clean: IClientOptions = { clean: true, properties: { sessionExpiryInterval: 0 }, keepalive: 60 };

function othersOf({ machines }: World, machine: number) {
  return machines.numbers.filter((each) => each !== machine).map((each) => machines.endpointOf(each));
}

/** Sends a request to the etcd member of another storage machine. */
async function askOtherMember({ machines }: World, machine: number, path: string, body: object = {}) {
  const other = machines.site.machines[machines.storing.find((each) => each !== machine) ?? 0];
  const response = await askEtcd(other ?? { etcd: "" }, path, body).catch(() => ({}));
  return response as { readonly header?: { readonly revision: string; readonly member_id: string }; message?: string };
}

/** @param startNode starts the node of a machine */
export function lifecycleFaults(startNode: (world: World, machine: number) => void): Record<string, Fault> {
  return {
    drain: {
      what: "the node of machine N is drained and stops",
      async strike(world, machine) {
        const changes = new Changes(world.patienceSeconds);
        const [here, others] = [[world.machines.endpointOf(machine)], othersOf(world, machine)];
        const connect = (clientId: string, endpoints: typeof others): Promise<Visit> => {
          const will = { topic: "drained", payload: Buffer.from(clientId), qos: 1, retain: false } as const;
          // An attempt that the client gives up would cause another will.
          return visit(endpoints, { ...clean, clientId, will, connectTimeout: world.patienceSeconds * 1000 }, changes);
        };
        const watcher = await visit(others, { ...clean, clientId: "drain-watcher" }, changes);
        await watcher.client.subscribeAsync("drained", { qos: 1 });
        const before = await connect("returning", here);
        await connect("absent", here);
        const stopped = world.machines.end(machine, "node", "SIGTERM");
        await changes.until(
          () => before.state === "closed",
          () => "the drain disconnects its clients",
        );
        const after = await connect("returning", others);
        await stopped;
        return async () => {
          startNode(world, machine);
          await changes.until(
            () => watcher.texts.length > 0,
            () => "the will of a client that did not reconnect arrives",
          );
          await after.client.publishAsync("drained", "end", { qos: 1 });
          await changes.until(
            () => watcher.texts.includes("end"),
            () => "the message after the wills arrives",
          );
          assert.deepEqual(watcher.texts, ["absent", "end"]);
          await Promise.all([after.client.endAsync(), watcher.client.endAsync()]);
        };
      },
    },
    "mixed-versions": {
      what: "the node of machine N restarts as the next release",
      async strike(world, machine) {
        await world.machines.end(machine, "node", "SIGTERM");
        world.releases.set(machine, "next");
        startNode(world, machine);
        await world.machines.listens(machine);
        return () => {};
      },
    },
    "node-long-down": {
      what: "the node of machine N is down until the log no longer has its position",
      async strike(world, machine) {
        const changes = new Changes(world.patienceSeconds);
        await world.machines.end(machine, "node");
        const revisionNow = async () => (await askOtherMember(world, machine, "kv/range", { key: "YQ==" })).header;
        const { revision } = await changes.attempts(
          async () => (await revisionNow()) ?? null,
          () => "etcd responds",
        );
        const writer = await visit(othersOf(world, machine), { ...clean, clientId: "ballast" }, changes);
        const retain = (payload: Buffer): Promise<unknown> =>
          writer.client.publishAsync("ballast", payload, { qos: 1, retain: true }).catch(() => null);
        const grow = async (): Promise<true | null> => {
          await Promise.all([ballast, ballast, ballast, ballast].map(retain));
          const body = { key: "YQ==", revision: `${Number(revision) + 1}` };
          const { message = "" } = await askOtherMember(world, machine, "kv/range", body);
          return message.includes("compacted") || null;
        };
        await changes.attempts(grow, () => "the log is compacted past the position of the stopped node");
        await retain(Buffer.alloc(0));
        await writer.client.endAsync(true);
        return () => startNode(world, machine);
      },
    },
    "crash-compacted": {
      what: "all nodes are killed, and the external etcd compacts its whole history",
      goesOn: false,
      isPossible: ({ machines }) => !machines.hasOwnEtcd && machines.storing.length === machines.numbers.length,
      async strike(world, machine) {
        const { machines } = world;
        // Frozen first, so that no node begins a failover.
        for (const each of machines.numbers) machines.signal(each, "node", "SIGSTOP");
        await Promise.all(machines.numbers.map((each) => machines.end(each, "node")));
        const compact = async (): Promise<object | null> => {
          const { header } = await askOtherMember(world, machine, "kv/put", { key: btoa("akasa/padding") });
          if (header === undefined) return null;
          return (await askOtherMember(world, machine, "kv/compaction", { revision: header.revision })).header ?? null;
        };
        await new Changes(world.patienceSeconds).attempts(compact, () => "etcd compacts its history");
        return () => {
          for (const each of machines.numbers) startNode(world, each);
        };
      },
    },
    "etcd-full": {
      what: "etcd raises its NOSPACE alarm while the node of machine N is down",
      async strike(world, machine) {
        await world.machines.end(machine, "node");
        const raiseAlarm = async (): Promise<true | null> => {
          const { header } = await askOtherMember(world, machine, "maintenance/status");
          if (header === undefined) return null;
          const alarm = { action: "ACTIVATE", alarm: "NOSPACE", memberID: header.member_id };
          return "alarms" in (await askOtherMember(world, machine, "maintenance/alarm", alarm)) || null;
        };
        await new Changes(world.patienceSeconds).attempts(raiseAlarm, () => "etcd raises the alarm");
        // Messages arrive again only after the nodes have disarmed the alarm themselves.
        return () => startNode(world, machine);
      },
    },
  };
}
