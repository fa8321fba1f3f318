// The brokers that the downsampling benchmark measures and kills.
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type ApiSchemas, makeApiKey } from "../../src/admin/http/mod.ts";
import { ClusterMachines, loopbackMachines } from "../../test/kit/cluster-machines.ts";
import { freePorts, temporaryFolder } from "../../test/kit/mod.ts";
import { startBroker } from "../harness/broker-process.ts";
import { findPeer } from "../peers.ts";

/** A broker or a cluster with one flow. */
export interface Site extends AsyncDisposable {
  endpoints(): readonly { readonly host: string; readonly port: number }[];
  /** Null for a cluster. */
  pid(): number | null;
  flow(): Promise<ApiSchemas["Flow"] | undefined>;
  /** The oldest dead letters, as many as one request returns. */
  deadLetters(flow: string): Promise<readonly ApiSchemas["DeadLetter"][]>;
  /** Kills the process that runs the flow. A single broker starts again. */
  kill(): Promise<void>;
}

/** The contents of the flows directory, by path. */
export type FlowFiles = Readonly<Record<string, string>>;

const { key, line } = makeApiKey("bench", "admin");

function settingsIn(folder: string, files: FlowFiles, mqtt: string, http: number) {
  const [flows_dir, keys_file] = [join(folder, "flows"), join(folder, "keys")];
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(flows_dir, name)), { recursive: true });
    writeFileSync(join(flows_dir, name), text);
  }
  writeFileSync(keys_file, line);
  return { flows_dir, listeners: { mqtt: { addr: mqtt }, http: { addr: `127.0.0.1:${http}`, keys_file } } };
}

async function itemsAt<Item>(port: number, path: string): Promise<readonly Item[]> {
  const headers = { authorization: `Bearer ${key}` };
  const response = await fetch(`http://127.0.0.1:${port}/api/v1/${path}`, { headers }).catch(() => null);
  return response?.ok === true ? ((await response.json()) as { items: Item[] }).items : [];
}

async function flowAt(port: number): ReturnType<Site["flow"]> {
  return (await itemsAt<ApiSchemas["Flow"]>(port, "flows"))[0];
}

function deadLettersAt(port: number, flow: string): ReturnType<Site["deadLetters"]> {
  return itemsAt(port, `flows/${flow}/dead-letters?count=10000`);
}

export async function startSingle(files: FlowFiles): Promise<Site> {
  const [folder, [http = 0], peer] = [temporaryFolder("downsampling"), await freePorts(1), findPeer("akasa")];
  if (peer === undefined) throw new Error("akasa is not among the peers");
  const config = JSON.stringify({
    ...settingsIn(folder, files, "127.0.0.1:{port}", http),
    data_dir: join(folder, "data"),
  });
  const command = ["{node}", "bin/akasa.js", "start", "--config", "{config}"];
  const start = () => startBroker({ ...peer, command, config }, { onAllCores: true });
  let broker = await start();
  return {
    endpoints: () => [{ host: "127.0.0.1", port: broker.port }],
    pid: () => broker.pid,
    flow: () => flowAt(http),
    deadLetters: (flow) => deadLettersAt(http, flow),
    async kill() {
      broker.child.kill("SIGKILL");
      await broker.stop();
      broker = await start();
    },
    [Symbol.asyncDispose]: () => broker.stop(),
  };
}

export async function startCluster(files: FlowFiles): Promise<Site> {
  const [folder, ports, site] = [temporaryFolder("downsampling"), await freePorts(3), await loopbackMachines(3)];
  const settings = site.machines.map(({ mqtt }, at) =>
    settingsIn(join(folder, `files-${at}`), files, mqtt, ports[at] ?? 0),
  );
  const options = { folder, logs: join(folder, "logs"), leaseSeconds: 20, startSeconds: 180 };
  const machines = await ClusterMachines.start(site, { ...options, settingsOf: (at) => settings[at] ?? {} });
  const running = () => machines.numbers.filter((machine) => machines.isRunning(machine, "node"));
  const port = () => ports[running()[0] ?? 0] ?? 0;
  const flow = () => flowAt(port());
  return {
    endpoints: () => running().map((machine) => machines.endpointOf(machine)),
    pid: () => null,
    flow,
    deadLetters: (name) => deadLettersAt(port(), name),
    async kill() {
      let owner = -1;
      for (let attempts = 20; owner < 0 && attempts > 0; attempts--) {
        const status = await flow();
        owner = site.machines.findIndex(({ node }) => node === status?.node);
      }
      await machines.end(owner, "node");
    },
    [Symbol.asyncDispose]: () => machines[Symbol.asyncDispose](),
  };
}
