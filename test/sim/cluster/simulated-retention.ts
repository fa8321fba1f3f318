// Connects the product's log retention and snapshot copy to the simulated etcd and disks.
import { type Logger, pause } from "../../../src/foundation/base/mod.ts";
import type { Life } from "../../fixtures/base/timeline.ts";
import type { SimulatedEtcd, SimulatedEtcdClient } from "../../fixtures/cluster/simulated-etcd.ts";
import {
  catchUp,
  type ClusterState,
  LogRetention,
  type NodeLog,
  type Progress,
} from "../../../src/server/cluster/mod.ts";
import type { SimulatedDisk } from "../../fixtures/store/simulated-disk.ts";

/** A machine, as other nodes see it. */
export interface Machine {
  readonly disk: SimulatedDisk;
  readonly run: { readonly life: Life; readonly retention: LogRetention } | null;
}

/** The parts of one incarnation. */
export interface RetentionParts {
  readonly index: number;
  readonly run: string;
  readonly life: Life;
  readonly logger: Logger;
  readonly etcd: SimulatedEtcd;
  readonly client: SimulatedEtcdClient;
  readonly log: NodeLog;
  readonly machines: readonly Machine[];
  /** True if the network to that node works. */
  readonly reaches: (node: number) => boolean;
}

async function request<Response>({ client }: RetentionParts, handle: () => Response): Promise<Response> {
  const outcome = await client.ask(handle);
  if (outcome === null) throw new Error("etcd did not respond");
  return outcome.answer;
}

function membershipOf(parts: RetentionParts): { read(): Promise<ClusterState>; note(report: Progress): Promise<void> } {
  const { etcd, index, run, machines } = parts;
  const info = { host: "", machine: "", version: "", format: 0, unreached: [], lease: "", revision: 0 };
  const read = (): ClusterState => {
    const { nodes, end } = etcd.read();
    return {
      revision: etcd.log.length,
      end,
      list: machines.map((_, node) => ({ name: `${node}`, hasLeft: false })),
      nodes: new Map(Array.from(nodes, ([node, entry]) => [node, { ...info, ...entry }])),
      progress: new Map(etcd.progress),
      log: 1n,
      busy: new Set(),
      slots: new Map(),
      homes: [],
      bansRevision: 0,
      refusals: [],
    };
  };
  return {
    read: () => request(parts, read),
    note: (report) => request(parts, () => etcd.note(index, { ...report, run })),
  };
}

/** Creates an incarnation's log retention. A compaction beyond what a majority has flushed fails the history. */
export function retentionOf(parts: RetentionParts, onAlarm: () => void): LogRetention {
  const { index, life, logger, etcd, log, machines, reaches } = parts;
  const compact = (revision: number): void => {
    const flushed = machines.map(({ disk }) => disk.flushedPosition);
    if (revision > etcd.compactedTo && flushed.filter((position) => position >= revision).length <= machines.length / 2)
      life.timeline.fail(new Error(`compacted up to ${revision}, but the nodes have flushed ${flushed.join(", ")}`));
    etcd.compact(revision);
  };
  return new LogRetention({
    index,
    space: {
      usage: () => request(parts, () => etcd.usage),
      compact: (revision) => request(parts, () => compact(revision)),
      clearAlarm: () => request(parts, () => etcd.clearAlarm()),
      deleteStaleParts: () => Promise.resolve(),
      shrink: () => Promise.resolve(false),
    },
    membership: membershipOf(parts),
    log,
    async askFlushed(node) {
      const run = machines[node]?.run ?? null;
      const report = run === null || run.life.isPaused || !reaches(node) ? null : run.retention.report;
      await pause(life, life.timeline.delay(2));
      return report;
    },
    clients: () => 0,
    onAlarm,
    clock: life,
    logger,
  });
}

/** Copies a snapshot if the node is behind the retained log. */
export function copyIfBehind(parts: RetentionParts, meet: (state: ClusterState) => void): Promise<void> {
  const { index, life, logger, log, machines, reaches } = parts;
  const diskOf = (node: number): SimulatedDisk => (machines[node] as Machine).disk;
  return catchUp({
    index,
    folder: "",
    clock: life,
    logger,
    isStopping: () => false,
    database: diskOf(index).copyTarget(),
    log,
    membership: { ...membershipOf(parts), publishStatus: () => Promise.resolve() },
    meet,
    relay: {
      connected: [...machines.keys()],
      async fetchCopy(source, take) {
        const { run, disk } = machines[source] as Machine;
        for (const page of disk.pages()) {
          await pause(life, life.timeline.delay(20));
          if (run === null || run.life.isOver || !reaches(source)) throw new Error("the source is unreachable");
          await take(page);
        }
      },
    },
  });
}
