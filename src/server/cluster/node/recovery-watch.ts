// After `akasa cluster recover`, the lost machines may return and still have a quorum. The newer recovery wins: it
// removes all nodes from the old cluster's list, which every release obeys. Without a quorum, peers are checked.
import { readFile, rm } from "node:fs/promises";
import { AkasaError, errorDetail } from "../../../foundation/base/mod.ts";
import { memberOf, nodeName } from "../../../foundation/config/mod.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";
import { EtcdClient } from "../etcd/etcd-client.ts";
import { encoded, type EtcdRange, listKey, valueOf } from "../etcd/etcd-keys.ts";
import { hasMemberData, memberFolders } from "../etcd/member-config.ts";
import type { MemberOptions } from "../etcd/member-startup.ts";
import { updateFile } from "../etcd/member-tls.ts";
import type { NodeTls } from "../peer/node-tls.ts";
import { pauseWhileQuiet } from "../poll-intervals.ts";
import { changeNodeList, type NodeList, type Recovery } from "./node-list.ts";

type Identity = Pick<NodeList, "log" | "recovery" | "supersededBy">;

/** The cluster to which the data of the local etcd member belongs. */
interface Lineage extends Identity {
  /** The keys that the lost machines accept, even after the cluster has replaced its keys. */
  readonly oldTls?: readonly NodeTls[];
}

type Place = Pick<MemberOptions, "config" | "name">;

const checkMilliseconds = 2000;

/** True if two clusters have a common history, and the first has the higher or else the later recovery. */
export function supersedes({ log, recovery }: Identity, other: Identity): boolean {
  if (recovery === undefined || log === other.log) return false;
  const { replaces = [], time = 0 } = other.recovery ?? {};
  if (recovery.replaces.includes(other.log)) return true;
  if (replaces.includes(log) || !replaces.some((each) => recovery.replaces.includes(each))) return false;
  return (recovery.replaces.length - replaces.length || recovery.time - time) > 0;
}

function fileOf({ config, name }: Place): string {
  return `${memberFolders(config, name).own}.lineage.json`;
}

/** Returns null if the machine has not recorded its cluster, as before 0.6.0. */
export function readLineage(place: Place): Promise<Lineage | null> {
  return readFile(fileOf(place), "utf8")
    .then((text) => JSON.parse(text) as Lineage)
    .catch(() => null);
}

/** @throws AkasaError `file_unwritable` */
export async function saveLineage(place: Place, lineage: Lineage): Promise<void> {
  await updateFile(fileOf(place), JSON.stringify(lineage));
}

/** Keeps a machine with a managed etcd member from serving a cluster that a recovery has replaced. */
export class RecoveryWatch {
  readonly #options: MemberOptions;
  readonly #rejected = Promise.withResolvers<AkasaError>();
  /** Resolves when this machine must stop. */
  readonly rejected: Promise<AkasaError> = this.#rejected.promise;
  /** See `QuietWatch`. Set by a node. */
  isQuiet: () => boolean = () => false;
  #own: Lineage | null;
  #hasJoined = false;

  private constructor(options: MemberOptions, own: Lineage | null) {
    this.#options = options;
    this.#own = own;
  }

  /** Checks the other machines, and then keeps checking until the client is closed. */
  static async start(options: MemberOptions): Promise<RecoveryWatch> {
    // Without its etcd member, a machine cannot revive a cluster.
    const isMember = await hasMemberData(memberFolders(options.config, options.name).own);
    const saved = await readLineage(options);
    if (!isMember && saved !== null) await rm(fileOf(options));
    const watch = new RecoveryWatch(options, isMember ? saved : null);
    await watch.check();
    void watch.#run();
    return watch;
  }

  /** The machines whose etcd members may belong to an earlier cluster. */
  get lost(): readonly string[] {
    return this.#own?.recovery?.lost ?? [];
  }

  /** Why this machine must not run, or null. */
  get rejection(): AkasaError | null {
    const newer = this.#own?.supersededBy;
    return newer === undefined ? null : this.#errorOf(newer);
  }

  /** Call when the local member runs, and the client is pinned to its cluster. */
  async noteJoined(): Promise<void> {
    this.#hasJoined = true;
    await this.#record().catch(() => {
      // The next check retries.
    });
  }

  /** Never rejects. */
  async check(): Promise<void> {
    const { config, name, tls, logger } = this.#options;
    if (this.rejection !== null) return;
    try {
      const hasQuorum =
        this.#hasJoined &&
        (await this.#record().then(
          () => true,
          () => false,
        ));
      const peers = hasQuorum ? [] : [name, ...config.cluster.nodes.map(nodeName)];
      const keys = [tls, ...(this.#own?.oldTls ?? []).filter(({ ca }) => ca !== tls?.ca)];
      await Promise.all([
        ...peers.map((peer) => this.#compareWith(peer)),
        ...this.lost.flatMap((lost) => keys.map((each) => this.#retire(lost, each))),
      ]);
    } catch (error) {
      logger.debug("check for other recoveries failed", { reason: errorDetail(error) });
    }
  }

  async #run(): Promise<void> {
    const { client, clock } = this.#options;
    // No watch shows that a lost machine has returned.
    const isQuiet = (): boolean => this.lost.length === 0 && this.isQuiet();
    const next = (): Promise<void> => pauseWhileQuiet(clock, checkMilliseconds, isQuiet);
    for (await next(); !client.isClosed; await next()) await this.check();
  }

  /** Saves the identity of the running cluster. Rejects without a quorum. */
  async #record(): Promise<void> {
    const { client, name } = this.#options;
    const { log, recovery, supersededBy } = await changeNodeList(client, () => null);
    if (supersededBy !== undefined) return this.#reject(log, supersededBy);
    if (this.rejection !== null) return undefined;
    const oldTls = recovery?.lost.length ? (this.#own?.oldTls ?? []) : [];
    this.#own = { log, recovery, oldTls };
    await saveLineage(this.#options, this.#own);
    if (recovery?.lost.includes(name) !== true) return undefined;
    return void (await changeNodeList(client, (list) => list && { list: withReturned(list, name) }));
  }

  async #compareWith(peer: string): Promise<void> {
    const own = this.#own;
    if (own === null) return;
    using client = this.#clientOf(peer, this.#options.tls);
    const list = await listAt(client);
    if (list?.log === own.log && list.supersededBy !== undefined) await this.#reject(own.log, list.supersededBy);
    else if (list?.recovery !== undefined && supersedes(list, own)) await this.#reject(own.log, list.recovery);
  }

  async #retire(lost: string, tls: NodeTls | null): Promise<void> {
    const { logger } = this.#options;
    const own = this.#own;
    if (own === null) return;
    using client = this.#clientOf(lost, tls);
    const isOutdated = (list: NodeList | null): list is NodeList =>
      list !== null && list.supersededBy === undefined && supersedes(own, list);
    if (!isOutdated(await listAt(client))) return;
    await changeNodeList(client, (list) => {
      if (!isOutdated(list)) return null;
      const nodes = list.nodes.map((node) => ({ ...node, hasLeft: true }));
      return { list: { ...list, nodes, supersededBy: own.recovery } };
    });
    logger.error("lost machines revived the cluster from before the recovery; stopping them", { other: lost });
  }

  async #reject(log: string, supersededBy: Recovery): Promise<void> {
    if (this.rejection !== null) return;
    this.#own = { ...this.#own, log, supersededBy };
    await saveLineage(this.#options, this.#own).finally(() => this.#rejected.resolve(this.#errorOf(supersededBy)));
  }

  #errorOf({ replaces, node, time }: Recovery): AkasaError {
    const recovery = `recovery ${replaces.length} on ${node} replaced at ${new Date(time).toISOString()}`;
    const what = `${this.#options.config.data_dir} contains the data of another cluster, which ${recovery}`;
    return new AkasaError("config_invalid", `data_dir: ${what}: move the data away, and join this machine again`);
  }

  #clientOf(machine: string, tls: NodeTls | null): EtcdClient {
    const { config, client, clock } = this.#options;
    return new EtcdClient({ urls: [memberOf(config.cluster, machine).client], direct: client.direct, clock, tls });
  }
}

function withReturned({ recovery, ...list }: NodeList, name: string): NodeList {
  return { ...list, recovery: recovery && { ...recovery, lost: recovery.lost.filter((each) => each !== name) } };
}

/** The node list as one member knows it, even if that member has lost its quorum. Null if it does not respond. */
async function listAt(client: EtcdClient): Promise<NodeList | null> {
  const request = { key: encoded(listKey), serializable: true };
  const range = (await client.call("/v3/kv/range", request, timeouts.response).catch(() => null)) as EtcdRange | null;
  const entry = range?.kvs?.[0];
  return entry === undefined ? null : (valueOf(entry) as NodeList);
}
