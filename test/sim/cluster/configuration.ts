// The check "configuration converges". It has its own random numbers, so it does not change the history of a seed.
import type { Life } from "../../fixtures/base/timeline.ts";
import { AkasaError, pause, type Random, SeededRandom } from "../../../src/foundation/base/mod.ts";
import { EtcdUnavailable, type ReplicatedConfiguration } from "../../../src/server/cluster/mod.ts";
import {
  accessFile,
  KeySpace,
  managedFiles,
  MemoryDisk,
  simulatedConfiguration,
  usersFile,
} from "../../fixtures/cluster/simulated-configuration.ts";
import type { World } from "./faults.ts";
import type { SimulatedNode } from "./simulated-node.ts";

/**
 * Changes users and access rules on all nodes during the faults, and checks the files afterwards. With an odd seed,
 * the files are managed: only the first node has content at first, and a node often restarts with a new disk.
 */
export class ConfigurationCheck {
  readonly #world: World;
  readonly #random: Random;
  readonly #isActive: () => boolean;
  readonly #keys = new KeySpace();
  readonly #disks: MemoryDisk[];
  readonly #isManaged: boolean;
  readonly #lives = new Set<Life>();
  /** Whether a user must exist. Users whose last change has an unknown outcome are not listed. */
  readonly #expected = new Map<string, boolean>();
  readonly #violations: string[] = [];
  #changes = 0;

  constructor(world: World, seed: number, isActive: () => boolean) {
    this.#world = world;
    this.#random = new SeededRandom(seed);
    this.#isActive = isActive;
    this.#isManaged = seed % 2 === 1;
    this.#disks = world.nodes.map(({ index }) =>
      this.#isManaged && index > 0 ? this.#newDisk() : new MemoryDisk({ users: "root:1\n", access: "0" }),
    );
    this.#expected.set("root", true).set("stranger", false);
    this.#followNodes();
  }

  /** Empty if all nodes have the same files, with every committed change and no rejected change. */
  violations(): string[] {
    const contents = this.#disks.map(({ files }) => [files.get("access"), files.get("users")?.split("\n").toSorted()]);
    const hasConverged = new Set(contents.map(String)).size === 1;
    return [
      ...this.#violations,
      ...(hasConverged ? [] : ["the configuration has not converged"]),
      ...this.#disks.flatMap((_, index) => this.#wrongUsers(index, this.#expected)),
    ];
  }

  /** An empty disk, or the disk of a node that was initialized on its own. */
  #newDisk(): MemoryDisk {
    const files = this.#random.below(2) === 0 ? { users: "", access: "" } : { users: "stranger:1\n", access: "open" };
    return Object.assign(new MemoryDisk(files), { isNew: true });
  }

  #wrongUsers(index: number, expected: Iterable<readonly [string, boolean]>): string[] {
    const lines = new Set(this.#disks[index]?.files.get("users")?.split("\n"));
    return [...expected].flatMap(([user, exists]) =>
      lines.has(`${user}:1`) === exists ? [] : [`node ${index} ${exists ? "lacks" : "has"} the user ${user}`],
    );
  }

  /** Starts a replicated configuration for each new process of a node. */
  #followNodes(): void {
    for (const node of this.#world.nodes) {
      const life = node.run?.life;
      if (life === undefined || this.#lives.has(life)) continue;
      this.#lives.add(life);
      life.watch(this.#run(node, life));
    }
    this.#world.timeline.after(250, () => this.#followNodes());
  }

  async #run(node: SimulatedNode, life: Life): Promise<void> {
    const hasOtherCopy = this.#disks.some(({ isNew }, index) => index !== node.index && !isNew);
    if (this.#isManaged && hasOtherCopy && this.#random.below(2) === 0) this.#disks[node.index] = this.#newDisk();
    const disk = this.#disks[node.index] as MemoryDisk;
    const configuration = simulatedConfiguration({
      ...(this.#isManaged ? { files: managedFiles } : {}),
      node: `${node.index}`,
      client: { call: (path, body) => this.#call(node, life, () => this.#keys.handle(path, body)) },
      disk,
      members: async () =>
        this.#world.nodes.map(({ index, run }) => ({
          name: `${index}`,
          isRunning: run !== null,
          isFounder: index === 0,
        })),
      clock: life,
      random: this.#random,
    });
    const settled = [...this.#expected].filter(([user, exists]) => !exists || user === "root");
    while ((await configuration.synchronize().catch(String)) !== null) await pause(life, 50);
    disk.isNew = false;
    if (!/^(?:0|user)/.test(disk.files.get("access") ?? ""))
      this.#violations.push(`node ${node.index} starts without the access rules`);
    this.#violations.push(...this.#wrongUsers(node.index, settled).map((text) => `at its start, ${text}`));
    life.watch(configuration.run());
    for (;;) {
      await pause(life, 1 + this.#random.below(1000));
      if (this.#isActive()) await this.#change(configuration);
    }
  }

  async #change(configuration: ReplicatedConfiguration): Promise<void> {
    const user = `user${++this.#changes}`;
    if (this.#random.below(4) === 0) {
      // Several parts, so that a fault can interrupt the upload.
      const content = Buffer.from(user.padEnd(70_000));
      await outcomeOf(configuration.change(accessFile, async () => ({ kind: "content", content })));
      return;
    }
    const set = async (exists: boolean): Promise<boolean> => {
      const entries = [{ name: user, lines: exists ? [`${user}:1`] : [] }];
      this.#expected.delete(user);
      const outcome = await outcomeOf(configuration.change(usersFile, async () => ({ kind: "entries", entries })));
      if (outcome === "uncertain") return false;
      this.#expected.set(user, outcome === "rejected" ? !exists : exists);
      if (outcome === "rejected") return false;
      // A node can lose its disk after its report. It then serves no clients until it has loaded the files.
      const loaded = this.#world.nodes.filter(({ index }) => this.#disks[index]?.isNew === false);
      const applied = loaded.filter(({ index }) => !outcome.includes(`${index}`));
      this.#violations.push(...applied.flatMap(({ index }) => this.#wrongUsers(index, [[user, exists]])));
      return true;
    };
    if ((await set(true)) && this.#random.below(2) === 0) await set(false);
  }

  /** Sends a request over the node's link to etcd. The request or its response can be lost. */
  #call({ reach }: SimulatedNode, life: Life, handle: () => object): Promise<object> {
    const { timeline, etcd } = this.#world;
    const isLost = (): boolean =>
      !etcd.hasQuorum || reach.state === "cut" || (reach.state === "flaky" && this.#random.below(8) === 0);
    return new Promise((resolve, reject) => {
      const timeout = life.after(1000, () => reject(new EtcdUnavailable("timeout")));
      timeline.after(1 + this.#random.below(5), () => {
        if (isLost()) return;
        const response = handle();
        if (isLost()) return;
        timeout.cancel();
        life.after(1, () => resolve(response));
      });
    });
  }
}

/** Returns the unapplied nodes of a committed change, or how the change has failed. */
function outcomeOf(change: Promise<readonly string[]>): Promise<readonly string[] | "rejected" | "uncertain"> {
  return change.catch((error: unknown) => {
    if (!(error instanceof AkasaError)) throw error;
    return error.message.includes("nothing was changed") ? "rejected" : "uncertain";
  });
}
