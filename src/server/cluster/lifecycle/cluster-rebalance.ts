// Evens out the clients of the nodes. Any node writes an order to etcd, and each node adds its number of clients. All
// nodes derive the same plan from these numbers, so a rebalance ends even if its clients return to the same node.
import { AkasaError, randomToken } from "../../../foundation/base/mod.ts";
import type { DrainProgress, DrainStep, RebalanceChange, RebalanceStatus } from "../../shard/mod.ts";
import { type EtcdClient, EtcdError, EtcdUnavailable } from "../etcd/etcd-client.ts";
import { allWith, decoded, Prefix, putOf, readKeys, transact, valueOf } from "../etcd/etcd-keys.ts";
import { type ClusterState, readClusterState } from "../node/membership.ts";
import { type ClusterDrainOptions, type DrainableShard, drainTargets } from "./cluster-drain.ts";
import { clientsIn, planTransfers, type Transfer } from "./rebalance-plan.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

/** Options of a {@link ClusterRebalance}. */
export interface ClusterRebalanceOptions extends Pick<ClusterDrainOptions, "settings" | "shards" | "clock" | "logger"> {
  /** See `QuietWatch`. Default: never. */
  readonly isQuiet?: () => boolean;
  readonly client: EtcdClient;
  /** This node's index in the node list. */
  readonly index: number;
}

interface Order {
  readonly id: string;
  /** The rate of all nodes together. */
  readonly clientsPerSecond: number;
  /** The incarnations that take part. */
  readonly nodes: readonly { readonly index: number; readonly run: string }[];
}

/** A node's progress with the order `id`. */
interface Report {
  readonly id: string;
  /** Connected clients when the node first saw the order. */
  readonly clients: number;
  disconnected: number;
  /** On a node below the average: the increase of its clients. */
  gained: number;
  state: Exclude<RebalanceStatus["state"], "none">;
}

interface OwnProgress {
  readonly report: Report;
  /** Start of the current wait: for the reports of the other nodes, and later for their last clients. */
  since: number;
  /** The number of clients that the rate allows to disconnect now. */
  credit: number;
}

interface Stored {
  readonly order: Order;
  readonly reports: readonly (Report | null)[];
  /** Null until all nodes have reported. */
  readonly transfers: readonly Transfer[] | null;
}

const orderKey = `${Prefix.rebalance}order`;

/** How long the nodes wait for all reports. */
const reportMilliseconds = 30_000;

/** How long a node waits for more clients after the last client was disconnected. */
const arrivalMilliseconds = 10_000;

/** This node's part of a rebalance. */
export class ClusterRebalance {
  readonly #options: ClusterRebalanceOptions;
  #own: OwnProgress | null = null;
  #steppedAt = -Infinity;
  #isStepping = false;

  constructor(options: ClusterRebalanceOptions) {
    this.#options = options;
  }

  /** @throws AkasaError `usage` without a second ready node; `broker_unreachable` without a quorum */
  async change(change: RebalanceChange): Promise<RebalanceStatus> {
    const { client, settings } = this.#options;
    try {
      const state = await readClusterState(client);
      const nodes = state === null ? [] : readyNodes(state);
      if (change.kind === "cancel") await client.call("/v3/kv/deleterange", allWith(Prefix.rebalance));
      if (change.kind === "start") {
        if (nodes.length < 2) throw new AkasaError("usage", "a rebalance needs at least two ready nodes");
        const { clientsPerSecond = settings.drain_clients_per_second } = change;
        await this.#put(orderKey, { id: randomToken(), clientsPerSecond, nodes });
      }
      const stored = await this.#read();
      const total = (field: "disconnected" | "gained"): number =>
        stored?.reports.reduce((sum, report) => sum + (report?.[field] ?? 0), 0) ?? 0;
      return {
        state: stored === null ? "none" : stateOf(stored, nodes),
        plannedClients: clientsIn(stored?.transfers ?? []),
        disconnectedClients: total("disconnected"),
        movedClients: Math.min(total("disconnected"), total("gained")),
      };
    } catch (error) {
      if (!(error instanceof EtcdUnavailable || error instanceof EtcdError)) throw error;
      throw new AkasaError("broker_unreachable", `etcd is unavailable (${error.message})`);
    }
  }

  /** Call several times a second while the node is running. Never rejects. */
  async step(state: ClusterState): Promise<void> {
    const { clock, logger } = this.#options;
    const elapsed = clock.now() - this.#steppedAt;
    const isUnused = this.#own === null && this.#options.isQuiet?.() === true;
    const interval = isUnused ? pollMilliseconds.quiet : pollMilliseconds.idle;
    if (this.#isStepping || (this.#own?.report.state !== "running" && elapsed < interval)) return;
    this.#steppedAt = clock.now();
    this.#isStepping = true;
    await this.#advance(state, Math.min(elapsed, pollMilliseconds.idle) / 1000).catch((error: unknown) =>
      logger.debug("rebalance step failed", { error: String(error) }),
    );
    this.#isStepping = false;
  }

  async #advance(state: ClusterState, seconds: number): Promise<void> {
    const { index, clock, logger } = this.#options;
    const stored = await this.#read();
    const position = stored?.order.nodes.findIndex(({ run }) => run === state.nodes.get(index)?.run) ?? -1;
    if (stored === null || position < 0) {
      this.#own = null;
      return;
    }
    const { order, transfers } = stored;
    if (this.#own?.report.id !== order.id) {
      const report: Report = {
        id: order.id,
        clients: await this.#countClients(),
        disconnected: 0,
        gained: 0,
        state: "running",
      };
      this.#own = { report, since: clock.now(), credit: 0 };
    } else if (this.#own.report.state === "running") {
      const own = this.#own;
      const { report } = own;
      const isLate = transfers === null && clock.now() - own.since > reportMilliseconds;
      if (isLate || stateOf(stored, readyNodes(state)) === "aborted") report.state = "aborted";
      else if (transfers?.some(({ to }) => to === position) === true) await this.#countArrivals(own, stored, position);
      else if (transfers !== null) {
        const outgoing = transfers.filter(({ from }) => from === position);
        own.credit += (seconds * order.clientsPerSecond * clientsIn(outgoing)) / (clientsIn(transfers) || 1);
        const limit = report.disconnected + Math.floor(own.credit);
        own.credit %= 1;
        let planned = 0;
        for (const { to, clients } of outgoing) {
          planned += clients;
          const addresses = state.nodes.get(order.nodes[to]?.index ?? -1)?.clientAddresses ?? {};
          await this.#move(report, Math.min(limit, planned), addresses);
        }
        if (report.disconnected >= planned || (await this.#countClients()) === 0) report.state = "finished";
      }
      if (report.state !== "running")
        logger.info("rebalance ended", { state: report.state, disconnected: report.disconnected });
    }
    const { report } = this.#own;
    const isStored = JSON.stringify(report) === JSON.stringify(stored.reports[position]);
    if (!isStored) await this.#put(`${Prefix.rebalance}${index}`, report);
  }

  /** A disconnected client has moved only if it arrives: a client that knows one address returns to its node. */
  async #countArrivals(own: OwnProgress, { transfers, reports }: Stored, position: number): Promise<void> {
    const { report } = own;
    const now = this.#options.clock.now();
    const incoming = transfers?.filter(({ to }) => to === position) ?? [];
    if (transfers?.some(({ from }) => reports[from]?.state === "running") === true) own.since = now;
    report.gained = Math.max((await this.#countClients()) - report.clients, 0);
    if (report.gained >= clientsIn(incoming) || now - own.since > arrivalMilliseconds) report.state = "finished";
  }

  /** Refers clients to one node until `report.disconnected` has reached `limit`. The fullest shard goes first. */
  async #move(report: Report, limit: number, addresses: Readonly<Record<string, string>>): Promise<void> {
    if (report.disconnected >= limit) return;
    const references = Object.fromEntries(Object.entries(addresses).map(([name, address]) => [name, [address]]));
    for (const { shard } of (await this.#shards()).toSorted((one, other) => other.clients - one.clients)) {
      const { moved } = await this.#call(shard, limit - report.disconnected, references);
      report.disconnected += moved;
    }
  }

  async #countClients(): Promise<number> {
    return (await this.#shards()).reduce((sum, { clients }) => sum + clients, 0);
  }

  #shards(): Promise<{ readonly shard: DrainableShard; readonly clients: number }[]> {
    const shards = [...this.#options.shards().values()];
    return Promise.all(shards.map(async (shard) => ({ shard, clients: (await this.#call(shard, 0, {})).remaining })));
  }

  #call(shard: DrainableShard, clients: number, references: DrainStep["references"]): Promise<DrainProgress> {
    const willDelayMilliseconds = this.#options.settings.drain_will_delay_seconds * 1000;
    return shard({ clients, references, willDelayMilliseconds, isRebalance: true });
  }

  async #put(key: string, value: Order | Report): Promise<void> {
    await transact(this.#options.client, [putOf(key, value)]);
  }

  async #read(): Promise<Stored | null> {
    const entries = await readKeys(this.#options.client, allWith(Prefix.rebalance));
    const values = new Map(entries.map((entry) => [decoded(entry.key).toString(), valueOf(entry)]));
    const order = values.get(orderKey) as Order | undefined;
    if (order === undefined) return null;
    const reports = order.nodes.map(({ index }) => {
      const report = values.get(`${Prefix.rebalance}${index}`) as Report | undefined;
      return report?.id === order.id ? report : null;
    });
    const counts = reports.flatMap((report) => report?.clients ?? []);
    return { order, reports, transfers: counts.length === reports.length ? planTransfers(counts) : null };
  }
}

function readyNodes(state: ClusterState): Order["nodes"] {
  return [...state.nodes.keys()].flatMap((index) => drainTargets(state, [index]).map(({ run }) => ({ index, run })));
}

function stateOf({ order, reports }: Stored, ready: Order["nodes"]): Report["state"] {
  if (reports.every((report) => report?.state === "finished")) return "finished";
  const isComplete = order.nodes.every(({ run }) => ready.some((node) => node.run === run));
  return isComplete && reports.every((report) => report?.state !== "aborted") ? "running" : "aborted";
}
