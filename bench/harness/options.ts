import { parseArgs } from "node:util";
import { asBuilt, findPeer, flashmqPeer, namedPeer, peers, type Peer } from "../peers.ts";
import { selectWorkloads } from "./select-workloads.ts";
import { onSlowDisk } from "./slow-disk.ts";
import type { Workload } from "./workload.ts";

/** The benchmark's command-line options. */
export interface BenchOptions {
  readonly workloads: readonly Workload[];
  readonly peers: readonly Peer[];
  readonly repeat: number;
  readonly seconds: number;
  readonly record: boolean;
}

const defaultPeers = [...peers.values()]
  .filter(({ variant }) => variant !== true)
  .map(({ name }) => name)
  .join(",");

const usage = `npm run bench -- [options]

  --workloads LIST  names, * patterns or groups (default, summary, all), comma separated; --list shows them
  --peers LIST      ${[...peers.keys()].join(", ")} (default: ${defaultPeers}),
                    akasa@FOLDER, akasa-epoll@FOLDER, ...: another checkout, with its packages installed
  --flashmq PATH    add FlashMQ, by the path of its executable
  --peer 'NAME=COMMAND'  add a broker by its command line; repeatable (see bench/README.md)
  --repeat N        runs per case; the median is reported (default 3)
  --seconds N       measured time of one run (default 3)
  --warmup N        seconds of load before the measured time, for every peer; implies --no-record
  --built           run the build of Akasa (npm run build) instead of its sources, unless the sources are newer
  --fsync-milliseconds N  add this time to each fsync, like a slower disk; implies --no-record
  --all-cores       let the brokers also use the core of the load generator; implies --no-record
  --control         add mosquitto beside a process that makes 200 durable writes a second; implies --no-record
  --no-record       do not append to bench/results.ndjson
  --list            list the workloads and exit
`;

/** Parses the value of the option `name`. Throws unless the value is a number above 0. */
export function positive(text: string, name: string): number {
  const value = Number(text);
  if (!(value > 0)) throw new Error(`--${name} wants a number above 0, not ${text}`);
  return value;
}

/** Like `findPeer`, but throws for an unknown name. */
export function selectPeer(name: string): Peer {
  const peer = findPeer(name);
  if (peer === undefined) throw new Error(`no peer ${name}: there are ${[...peers.keys()].join(", ")}`);
  return peer;
}

/** Parses the command line. A string result is a message to print instead of running the benchmark. */
export function readOptions(words: readonly string[]): BenchOptions | string {
  const { values } = parseArgs({
    args: [...words],
    allowNegative: true,
    options: {
      workloads: { type: "string", default: "default" },
      peers: { type: "string", default: defaultPeers },
      flashmq: { type: "string" },
      peer: { type: "string", multiple: true, default: [] },
      repeat: { type: "string", default: "3" },
      seconds: { type: "string", default: "3" },
      warmup: { type: "string" },
      "fsync-milliseconds": { type: "string" },
      record: { type: "boolean", default: true },
      "all-cores": { type: "boolean", default: false },
      control: { type: "boolean", default: false },
      built: { type: "boolean", default: false },
      list: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return usage;
  if (values.list) {
    return selectWorkloads("all")
      .map((workload) => `${workload.name.padEnd(28)}${workload.title}\n`)
      .join("");
  }
  const chosen = [
    ...values.peers.split(",").map((name) => (values.built ? asBuilt(selectPeer(name)) : selectPeer(name))),
    ...(values.flashmq === undefined ? [] : [flashmqPeer(values.flashmq)]),
    ...(values.control ? [{ ...selectPeer("mosquitto"), name: "control", isBesideWrites: true }] : []),
    ...values.peer.map(namedPeer),
  ].map((peer) => (values["all-cores"] ? { ...peer, onAllCores: true } : peer));
  const fsync = values["fsync-milliseconds"];
  const warmup = values.warmup === undefined ? null : { warmup: positive(values.warmup, "warmup") * 1000 };
  return {
    workloads: selectWorkloads(values.workloads).map((one) => ({ ...one, options: { ...one.options, ...warmup } })),
    peers: fsync === undefined ? chosen : chosen.map((peer) => onSlowDisk(peer, positive(fsync, "fsync-milliseconds"))),
    repeat: Math.ceil(positive(values.repeat, "repeat")),
    seconds: positive(values.seconds, "seconds"),
    record: values.record && fsync === undefined && warmup === null && !values["all-cores"] && !values.control,
  };
}
