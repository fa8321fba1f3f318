import { type Clock, type Logger, pause, randomToken, type Lease } from "../../../foundation/base/mod.ts";
import { type EtcdClient, isNotFound } from "../etcd/etcd-client.ts";
import {
  allWith,
  bansKey,
  encoded,
  type EtcdEntry,
  type EtcdTransaction,
  listKey,
  numberOf,
  Prefix,
  putOf,
  readKeys,
  transact,
  unchangedSince,
  valueOf,
  versionsKey,
} from "../etcd/etcd-keys.ts";
import { LeaseRenewal, renewalMilliseconds } from "../lease/lease-renewal.ts";
import type { ClusterVersions } from "../lifecycle/version-negotiation.ts";
import { hasAddress, type NodeInfo } from "./node-info.ts";
import type { ListedNode, NodeList } from "./node-list.ts";
import { fenceOperation } from "../log/fence.ts";
import type { RefusedNode } from "../../shard/mod.ts";
import { homesOf, type SlotHomes, slotsMax } from "./slot-homes.ts";
import { pollMilliseconds } from "../poll-intervals.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

/** The etcd entry of a running node. */
export interface NodeEntry extends NodeInfo {
  /** ID of the node's incarnation. */
  readonly run: string;
  /** True once the node has caught up with the log and can run shards. */
  readonly isReady: boolean;
  /** Indexes of running peers that the node has been unable to reach for some time. */
  readonly unreached: readonly number[];
  /** True while the node's disk writes fail, so that other nodes should own its sessions. Default: false. */
  readonly storeFails?: boolean;
  /** True while the node moves its clients to other nodes. Default: false. */
  readonly isDraining?: boolean;
  /** Present while the node has no usable data, and no peer to copy a snapshot from. */
  readonly needsSnapshot?: SnapshotNeed;
  /** The node's lease ID. Other nodes revoke the lease to evict the node. */
  readonly lease: string;
}

/** What a node without usable data can offer if all storage nodes are in that state. */
export interface SnapshotNeed {
  /** The log position of its corrupt store; null if that store cannot be salvaged. */
  readonly position: number | null;
}

/** The fields that change while a node runs. */
export type NodeUpdate = Pick<NodeEntry, "isReady" | "unreached" | "storeFails" | "needsSnapshot">;

/** The etcd entry for the owner of a slot. */
export interface SlotEntry {
  /** The owner's index in the node list. */
  readonly node: number;
  /** ID of the owner's incarnation. */
  readonly run: string;
  /** Incremented on every assignment, so that each shard in this slot gets a new number. */
  readonly round: number;
}

/** A node's replication progress. */
export interface Progress {
  /** The log position flushed to disk, up to which the node allows compaction. */
  readonly flushed: number;
  /** Replication lag, in log positions. */
  readonly behind: number;
  /** Number of connected clients. */
  readonly clients: number;
  /** Whether the machine has the floating address. Absent if that is unknown. */
  readonly hasFloatingAddress?: boolean | undefined;
  /** Whether keepalived checks the node. Absent if that is unknown. */
  readonly isProbed?: boolean | undefined;
  /** True if the node was added but has not started yet. It will copy a snapshot, so it does not block compaction. */
  readonly isNew?: boolean;
  /** ID of the incarnation that sent the report. */
  readonly run?: string;
}

type Revised<Value> = Value & { readonly revision: number };

/** A consistent snapshot of the cluster state in etcd. */
export interface ClusterState {
  /** etcd revision of the snapshot. A higher revision is newer. */
  readonly revision: number;
  /** The node list, by node index. */
  readonly list: readonly ListedNode[];
  readonly homes: SlotHomes;
  readonly witness?: NodeList["witness"];
  readonly singleCopyDefault?: NodeList["singleCopyDefault"];
  readonly removedWitnesses?: NodeList["removedWitnesses"];
  readonly admittedWitness?: NodeList["admittedWitness"];
  readonly recovery?: NodeList["recovery"];
  readonly restoredOn?: NodeList["restoredOn"];
  /** Running nodes, by node index. */
  readonly nodes: ReadonlyMap<number, Revised<NodeEntry>>;
  /** Running nodes whose event loop is late, although it is not hung. */
  readonly busy: ReadonlySet<number>;
  /** The drain requests, oldest first, each with the revision of its latest write. Default: none. */
  readonly drains?: readonly { readonly node: number; readonly revision: number }[];
  /** Slot owners by slot, each with the revision of the assignment. */
  readonly slots: ReadonlyMap<number, Revised<SlotEntry>>;
  /** The latest progress report of each node; see {@link Membership.note}. */
  readonly progress: ReadonlyMap<number, Progress>;
  /** Position of the last record of the log. */
  readonly end: number;
  /** Identifies the log. */
  readonly log: bigint;
  /** Revision of the latest change to the bans; 0 if there was none. */
  readonly bansRevision: number;
  /** Revision of the latest change to the replicated configuration. Absent if there was none. */
  readonly configRevision?: number | undefined;
  /** The versions in use, with the revision of their latest change. Absent until a node has negotiated them. */
  readonly versions?: Revised<ClusterVersions> | undefined;
  /** Recent join failures, each with the revision at which it was reported. */
  readonly refusals: readonly Revised<RefusedNode>[];
}

/** Options of a {@link Membership}. */
export interface MembershipOptions {
  /** See `QuietWatch`. Default: never. */
  readonly isQuiet?: () => boolean;
  /** See `ReadinessProbes`. */
  readonly isProbed?: () => boolean | undefined;
  readonly client: EtcdClient;
  /** This node's index in the node list. */
  readonly index: number;
  readonly about: NodeInfo;
  readonly leaseSeconds: number;
  /** `cluster.floating_address`. Default: none. */
  readonly floatingAddress?: string | null;
  /** Extended on each renewal. Determines how long this incarnation may serve its sessions. */
  readonly lease: Lease;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Half of all slots. With the fences, their operations stay below etcd's default limit of 128 per transaction. */
const slotsPerTransaction = slotsMax / 2;

/**
 * Cluster membership and slot ownership in etcd. Each running node has an entry that is attached to a lease, which the
 * node keeps renewing.
 */
export class Membership {
  /** ID of this incarnation. */
  readonly run: string = randomToken();
  /** Called when the lease has expired, which means that this node is evicted. Set by the owner. */
  onExpired: () => void = () => {};
  readonly #options: MembershipOptions;
  #lease = "";
  /** True once this incarnation is registered. */
  #hasEntered = false;
  #isDraining = false;
  /** The progress that etcd is known to have. */
  #lastReport = "";
  #renewal: LeaseRenewal | null = null;

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  /**
   * Registers this incarnation.
   * @returns the revision of its first log record, or null if an earlier incarnation or another process with the same
   * name is still registered
   * @throws EtcdUnavailable, EtcdError
   */
  async enter(): Promise<number | null> {
    const { index } = this.#options;
    if (this.#lease === "") await this.#takeLease();
    const key = { key: encoded(this.#nodeKey(index)) };
    const answer = (await this.#call("/v3/kv/txn", {
      compare: [{ ...key, target: "CREATE", result: "EQUAL", create_revision: "0" }],
      success: [this.#entry({ isReady: false, unreached: [] }), await this.#fence(index)],
    })) as EtcdTransaction;
    if (answer.succeeded !== true) return null;
    this.#hasEntered = true;
    return Number(answer.header.revision);
  }

  /** Publishes this node's readiness, disk health and unreachable peers. */
  async publishStatus(update: NodeUpdate): Promise<void> {
    // Also covers a registration whose response was lost.
    this.#hasEntered = true;
    await transact(this.#options.client, [this.#entry(update)]);
  }

  /** Publishes whether this node is draining, if its entry says otherwise. */
  async publishDraining(isDraining: boolean, own: NodeEntry): Promise<void> {
    this.#isDraining = isDraining;
    if ((own.isDraining === true) === isDraining) return;
    await this.publishStatus({ isReady: true, unreached: own.unreached, storeFails: own.storeFails === true });
  }

  /**
   * Records that this node wants to drain. etcd orders the requests, so of two nodes, exactly one counts the other.
   * @returns the names of the nodes that are draining or have an older request
   * @throws EtcdUnavailable, EtcdError
   */
  async requestDrain(): Promise<string[]> {
    const { index } = this.#options;
    await transact(this.#options.client, [putOf(`${Prefix.drain}${index}`, "", this.#lease)]);
    const { list, nodes, drains = [] } = await this.read();
    const order = drains.map(({ node }) => node);
    const older = order.includes(index) ? order.slice(0, order.indexOf(index)) : order;
    return list.flatMap(({ name }, node) => (older.includes(node) || nodes.get(node)?.isDraining === true ? name : []));
  }

  /** Deletes this node's drain request, unless it has been repeated since `state` was read. */
  async withdrawDrain({ drains }: ClusterState): Promise<void> {
    const own = drains?.find(({ node }) => node === this.#options.index);
    if (own === undefined) return;
    const key = `${Prefix.drain}${own.node}`;
    const deletion = { request_delete_range: { key: encoded(key) } };
    await transact(this.#options.client, [deletion], [unchangedSince(key, own.revision)]);
  }

  /**
   * Duplicate-node check: true if the process that is registered under this node's name is alive. That process deletes
   * contender keys whenever it renews its lease.
   * @throws EtcdUnavailable, EtcdError
   */
  async isContested(): Promise<boolean> {
    const { clock, index, leaseSeconds } = this.#options;
    const key = `${Prefix.contender}${index}/${this.run}`;
    await transact(this.#options.client, [putOf(key, "", this.#lease)]);
    const until = clock.now() + renewalMilliseconds(leaseSeconds) + timeouts.progress;
    while (clock.now() < until) {
      await pause(clock, pollMilliseconds.short);
      if ((await readKeys(this.#options.client, key)).length === 0) return true;
    }
    await this.#call("/v3/kv/deleterange", { key: encoded(key) });
    return false;
  }

  /** @throws EtcdUnavailable, EtcdError */
  async read(): Promise<ClusterState> {
    const state = await readClusterState(this.#options.client);
    if (state === null) throw new Error("the cluster state is missing from etcd");
    return state;
  }

  /** True unless this incarnation has been evicted. @throws EtcdUnavailable, EtcdError */
  async isRegistered(): Promise<boolean> {
    const entries = await readKeys(this.#options.client, this.#nodeKey(this.#options.index));
    return entries.some((entry) => (valueOf(entry) as NodeEntry).run === this.run);
  }

  /**
   * Atomically assigns slots to a node, provided that they have not changed since `state` was read. The same
   * transaction fences their dead owners, which cannot commit afterwards.
   * @returns the new round of each slot, or null if the state has changed
   */
  async assign(slots: readonly number[], to: SlotEntry["node"], state: ClusterState): Promise<number[] | null> {
    const run = state.nodes.get(to)?.run;
    if (run === undefined) return null;
    const rounds = slots.map((slot) => (state.slots.get(slot)?.round ?? -1) + 1);
    const compare = slots.map((slot) => unchangedSince(`${Prefix.slot}${slot}`, state.slots.get(slot)?.revision ?? 0));
    const owners = new Set(slots.flatMap((slot) => state.slots.get(slot)?.node ?? []));
    const gone = [...owners].filter((node) => !state.nodes.has(node));
    const isGone = gone.map((node) => {
      return { key: encoded(this.#nodeKey(node)), target: "CREATE", result: "EQUAL", create_revision: "0" };
    });
    const puts = slots.map((slot, index) => {
      const entry: SlotEntry = { node: to, run, round: rounds[index] as number };
      return putOf(`${Prefix.slot}${slot}`, entry);
    });
    const fences = await Promise.all(gone.map((node) => this.#fence(node)));
    // For many slots, check that no slot has changed, and nest the writes.
    const isLarge = slots.length > slotsPerTransaction;
    const noneChanged = {
      ...allWith(Prefix.slot),
      target: "MOD",
      result: "LESS",
      mod_revision: `${state.revision + 1}`,
    };
    const halves = [puts.slice(0, slotsPerTransaction), puts.slice(slotsPerTransaction)];
    const conditions = [...(isLarge ? [noneChanged] : compare), ...isGone];
    const writes = [...(isLarge ? halves.map((success) => ({ request_txn: { success } })) : puts), ...fences];
    return (await transact(this.#options.client, writes, conditions)) ? rounds : null;
  }

  /** Evicts a node by revoking its lease. The lease may already have expired. */
  async evict({ lease }: NodeEntry): Promise<void> {
    try {
      await this.#call("/v3/lease/revoke", { ID: lease });
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  /** Reports this node's progress, which decides how much log is retained; see `LogRetention`. */
  async note(progress: Progress): Promise<void> {
    const { index, floatingAddress = null } = this.#options;
    const hasFloatingAddress = floatingAddress === null ? undefined : hasAddress(floatingAddress);
    const isProbed = hasFloatingAddress === undefined ? undefined : this.#options.isProbed?.();
    // A delayed report must not overwrite the report of a later incarnation, which may have lost its disk.
    const compare = [{ key: encoded(this.#nodeKey(index)), target: "LEASE", result: "EQUAL", lease: this.#lease }];
    const success = [putOf(`${Prefix.position}${index}`, { ...progress, hasFloatingAddress, isProbed, run: this.run })];
    const report = JSON.stringify(success);
    // Each write costs every member two fsyncs, which an SD card would get all year.
    if (report === this.#lastReport && this.#options.isQuiet?.() === true) return;
    this.#lastReport = "";
    if (await transact(this.#options.client, success, compare)) this.#lastReport = report;
  }

  /** Revokes the lease, so that other nodes do not have to wait for it to expire. */
  async leave(): Promise<void> {
    this.close();
    if (this.#lease !== "") await this.#call("/v3/lease/revoke", { ID: this.#lease });
  }

  close(): void {
    this.#renewal?.close();
  }

  #entry(update: NodeUpdate): { readonly request_put: object } {
    const { index, about } = this.#options;
    const entry: NodeEntry = { ...about, ...update, isDraining: this.#isDraining, run: this.run, lease: this.#lease };
    return putOf(this.#nodeKey(index), entry, this.#lease);
  }

  #nodeKey(node: number): string {
    return `${Prefix.node}${node}`;
  }

  #fence(node: number): Promise<object> {
    return fenceOperation(this.#options.client, `${Prefix.log}${node}`);
  }

  async #takeLease(): Promise<void> {
    const { clock, lease, leaseSeconds } = this.#options;
    const onRenewed = (): void =>
      void this.#answerContenders().catch(() => {
        // Retried after the next renewal.
      });
    this.#renewal ??= new LeaseRenewal({ ...this.#options, onRenewed, onExpired: () => this.onExpired() });
    await this.#renewal.loaded;
    // etcd starts the lease after this moment, so the local deadline is conservative.
    const sentAt = clock.now();
    const grant = (await this.#call("/v3/lease/grant", { TTL: `${leaseSeconds}` })) as { readonly ID: string };
    this.#lease = grant.ID;
    lease.extend(sentAt + leaseSeconds * 1000);
    this.#renewal.start(grant.ID);
  }

  /** Responds to duplicate-node checks; see {@link isContested}. */
  async #answerContenders(): Promise<void> {
    if (!this.#hasEntered || this.#options.isQuiet?.() === true) return;
    const contenders = allWith(`${Prefix.contender}${this.#options.index}/`);
    const entries = await readKeys(this.#options.client, { ...contenders, keys_only: true });
    for (const { key } of entries) await this.#call("/v3/kv/deleterange", { key });
  }

  #call(path: string, body: object): Promise<unknown> {
    return this.#options.client.call(path, body);
  }
}

/** The storage nodes that are running and have caught up, with their indexes. */
export function replicasIn({ nodes, list }: Pick<ClusterState, "nodes" | "list">): (readonly [number, NodeEntry])[] {
  return [...nodes].filter(([node, { isReady }]) => isReady && list[node]?.servesOnly !== true);
}

/**
 * Reads the cluster state in one transaction. Returns null if etcd contains no cluster.
 * @throws EtcdUnavailable, EtcdError
 */
export async function readClusterState(client: EtcdClient): Promise<ClusterState | null> {
  const newest = { sort_target: "MOD", sort_order: "DESCEND", limit: "1", keys_only: true };
  const entries = [Prefix.node, Prefix.slot, Prefix.position, Prefix.refused].map(allWith);
  const ranges = [
    { key: encoded(listKey) },
    ...entries,
    { ...allWith(Prefix.log), ...newest },
    { key: encoded(bansKey), keys_only: true },
    allWith(Prefix.busy),
    allWith(Prefix.drain),
    { ...allWith(Prefix.configHead), ...newest },
    { key: encoded(versionsKey) },
  ];
  const success = ranges.map((range) => ({ request_range: range }));
  const answer = (await client.call("/v3/kv/txn", { success })) as EtcdTransaction;
  const { header, responses = [] } = answer;
  const [list = [], nodes = [], slots = [], progress = [], refusals = [], log = [], bans = [], busy = []] =
    responses.map(({ response_range }) => response_range?.kvs ?? []);
  if (list[0] === undefined) return null;
  const drains = responses.at(-3)?.response_range?.kvs ?? [];
  const config = responses.at(-2)?.response_range?.kvs?.[0];
  const versions = responses.at(-1)?.response_range?.kvs?.[0];
  const whole = valueOf(list[0]) as NodeList;
  return {
    revision: Number(header.revision),
    list: whole.nodes,
    homes: homesOf(whole),
    witness: whole.witness,
    admittedWitness: whole.admittedWitness,
    recovery: whole.recovery,
    removedWitnesses: whole.removedWitnesses,
    singleCopyDefault: whole.singleCopyDefault,
    nodes: new Map(nodes.map((entry) => [numberOf(entry, Prefix.node), withRevision(entry) as Revised<NodeEntry>])),
    restoredOn: whole.restoredOn,
    busy: new Set(busy.map((entry) => numberOf(entry, Prefix.busy))),
    drains: drains
      .toSorted((one, other) => Number(one.create_revision) - Number(other.create_revision))
      .map((entry) => ({ node: numberOf(entry, Prefix.drain), revision: Number(entry.mod_revision) })),
    slots: new Map(slots.map((entry) => [numberOf(entry, Prefix.slot), withRevision(entry) as Revised<SlotEntry>])),
    progress: new Map(progress.map((entry) => [numberOf(entry, Prefix.position), valueOf(entry) as Progress])),
    end: Number(log[0]?.mod_revision ?? 0),
    log: BigInt(whole.log),
    bansRevision: Number(bans[0]?.mod_revision ?? 0),
    configRevision: config && Number(config.mod_revision),
    versions: versions && (withRevision(versions) as Revised<ClusterVersions>),
    refusals: refusals.map(withRevision) as Revised<RefusedNode>[],
  };
}

function withRevision(entry: EtcdEntry): Revised<object> {
  return { ...(valueOf(entry) as object), revision: Number(entry.mod_revision) };
}

/** Returns true if the node has reported its progress, which it does before it stores the first message. */
export function hasReported({ progress }: Pick<ClusterState, "progress">, node: number): boolean {
  return progress.has(node) && progress.get(node)?.isNew !== true;
}
