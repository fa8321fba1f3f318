// Drains and upgrades, with the product's drain, version negotiation and encodings.
import { silentLogger } from "../../../src/foundation/base/mod.ts";
import {
  admit,
  ClusterDrain,
  type ClusterVersions,
  Protocol,
  raise,
  supportedBy,
  encodings as currentEncodings,
} from "../../../src/server/cluster/mod.ts";
import { drainShard } from "../../fixtures/shard/joining-shard.ts";
import type { DrainStep } from "../../../src/server/shard/mod.ts";
import { type Release, releasesFrom } from "../../kit/next-release.ts";
import type { Fault, World } from "./faults.ts";
import type { NodeRun, SimulatedNode } from "./simulated-node.ts";

/** The etcd value with the cluster's versions. */
export class SimulatedVersions {
  /** The release that each node starts as, by index. Default: the current release. */
  readonly installed: Map<number, Release> = new Map();
  readonly #names: readonly string[];
  readonly #note: (text: string) => void;
  #stored: ClusterVersions = { ...new Protocol().versions, members: {} };

  constructor(nodes: number, note: (text: string) => void) {
    this.#names = Array.from({ length: nodes }, (_, node) => `${node}`);
    this.#note = note;
  }

  /** Returns the protocol of a starting node, and the request that registers its versions and follows a raise. */
  start(node: number): { readonly protocol: Protocol; readonly negotiate: () => void } {
    const encodings = releasesFrom(currentEncodings)[this.installed.get(node) ?? "current"];
    const protocol = new Protocol(encodings);
    let isAdmitted = false;
    const negotiate = (): void => {
      if (!isAdmitted) {
        const running = Object.values(this.#stored.members);
        const admission = admit(this.#stored, { name: `${node}`, supported: supportedBy(encodings), running });
        if (!admission.ok) throw new Error(`node ${node} is refused: ${admission.error}`);
        [this.#stored, isAdmitted] = [admission.versions, true];
      }
      const raised = raise(this.#stored, this.#names, []);
      if (raised !== null) this.#note(`raised the versions to wire ${raised.wire} and log ${raised.log}`);
      this.#stored = raised ?? this.#stored;
      if (!protocol.use(this.#stored)) throw new Error(`node ${node} does not support the raised versions`);
    };
    return { protocol, negotiate };
  }
}

function drainOf({ nodes, note }: World, run: NodeRun): ClusterDrain {
  const shards = () => {
    const started = [...run.shards.values()].filter(({ isStarted }) => isStarted);
    return new Map(
      started.map(({ number, shard }) => [
        number,
        (step: DrainStep | null) => {
          const progress = drainShard(shard, step);
          if (progress.moved > 0) note(`shard ${number} has drained ${progress.moved} clients`);
          return Promise.resolve(progress);
        },
      ]),
    );
  };
  return new ClusterDrain({
    settings: {
      drain_delay_seconds: 0,
      drain_clients_per_second: 10,
      drain_timeout_seconds: 1,
      drain_will_delay_seconds: 2,
    },
    shards,
    targets: () => nodes.flatMap((other) => (other.run !== run && (other.run?.listeners.length ?? 0) > 0 ? [{}] : [])),
    onChanged: () => {},
    clock: run.life,
    logger: silentLogger,
  });
}

/** Drains and stops a node as SIGTERM does. The node is killed if it has not stopped when the fault ends. */
function restart(world: World, node: SimulatedNode): () => void {
  const { run } = node;
  const end = (): void => {
    if (run === null || node.run !== run) return;
    node.kill();
    world.etcd.propose(() => world.etcd.revoke(run.name));
  };
  const stop = async (stopping: NodeRun): Promise<void> => {
    await drainOf(world, stopping).change({ kind: "shutdown" });
    await stopping.stopShards();
    end();
  };
  run?.life.watch(stop(run));
  return () => {
    end();
    node.start();
  };
}

/** The faults of this file, by name. */
export const lifecycleFaults: Readonly<Record<"drain" | "mixed-versions", Fault>> = {
  drain: { millisecondsMax: 5000, isDeadly: true, strike: restart },
  // Upgrades the first node that needs it, so that the third fault of a history raises the versions.
  "mixed-versions": {
    millisecondsMax: 3000,
    isDeadly: true,
    strike(world, chosen) {
      const { installed } = world.versions;
      const node = [chosen, ...world.nodes].find(({ index }) => !installed.has(index)) ?? chosen;
      installed.set(node.index, "next");
      return restart(world, node);
    },
  },
};
