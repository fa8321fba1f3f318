import { performance } from "node:perf_hooks";
import { type Clock, type Fault, type Logger, timedOut, within } from "../../foundation/base/mod.ts";
import { lossProblems } from "../../mqtt/session/mod.ts";
import type { Broker, FlowStatus, ListenerStats } from "../../server/broker/mod.ts";
import { isSummary, sharedProblemsOf, withOtherNodes } from "./node-problems.ts";
import { logProblem } from "./problem-log.ts";
import { noticeOf } from "./problem-notices.ts";
import { findProblems } from "./table.ts";
import { type CurrentProblem, ProblemTracker } from "./tracker.ts";
import type { Build, Reading, Snapshot } from "./snapshot.ts";

/** Dependencies of a {@link BrokerReader}. */
export interface BrokerReaderDependencies {
  readonly broker: Broker;
  readonly build: Build;
  readonly clock: Clock;
  /** Returns the HTTP listener's handshake statistics, if it uses TLS or the PROXY protocol. */
  readonly listener?: () => ListenerStats | null;
  /** Returns the faults outside the shards. */
  readonly faults?: () => readonly Fault[];
  /** Receives the start and the end of each problem. Default: problems are not logged. */
  readonly problemLog?: Logger | undefined;
  /** True if another reader may know more problems. The other nodes then do not get this reader's problems. */
  readonly isSecondary?: boolean;
}

/** A probe or a scrape waits this long for the flows of other nodes, and then uses their last known status. */
const otherNodesMilliseconds = 250;

/** Frequent probes do not pass an unchanged list of problems to the flows more often than this. */
const announceMilliseconds = 1000;

/** Takes snapshots of a broker and its process, without pausing the broker, and tracks the problems in them. */
export class BrokerReader {
  readonly #dependencies: BrokerReaderDependencies;
  readonly #tracker = new ProblemTracker();
  readonly #createdAt: number;
  #flows: readonly FlowStatus[] | null = null;
  #flowsRequest: Promise<void> | null = null;
  #lastConflicts: NonNullable<Snapshot["conflicts"]> = [];
  #started = 0;
  #recorded = 0;
  #announcedAt = -Infinity;

  constructor(dependencies: BrokerReaderDependencies) {
    this.#dependencies = dependencies;
    this.#createdAt = dependencies.clock.now();
  }

  /** @param source replaces `Broker.stats`, for a caller that already has the statistics */
  readonly read = async (source?: Broker["stats"]): Promise<Reading> => {
    const { broker, clock, problemLog } = this.#dependencies;
    const sequence = ++this.#started;
    const flows = broker.cluster === null ? null : (this.#flowsRequest ??= this.#requestFlows());
    const [snapshot] = await Promise.all([this.#snapshot(source), flows]);
    // An overtaken snapshot would turn the counters back, and their growth would count twice.
    if (sequence > this.#recorded) {
      this.#recorded = sequence;
      const time = clock.wallTime();
      const changes = this.#tracker.record(
        time,
        findProblems({ ...snapshot, flows: this.#flows ?? snapshot.flows }, time),
      );
      if (this.#dependencies.isSecondary !== true)
        broker.clusterFiles?.shareProblems(sharedProblemsOf(this.#tracker.problems));
      if (problemLog !== undefined && broker.state === "running")
        for (const change of changes) logProblem(problemLog, change);
      if ((this.#flows ?? snapshot.flows).length > 0) void this.#announce(snapshot, changes.length);
    }
    const { problems, recent: recentProblems, warnings } = this.#tracker;
    return { ...snapshot, problems, recentProblems, warnings };
  };

  /** Also without changes, because a flow may be new, and other nodes have problems too. */
  async #announce(snapshot: Snapshot, changes: number): Promise<void> {
    const { broker, clock, isSecondary } = this.#dependencies;
    if (isSecondary === true || broker.state !== "running") return;
    if (changes === 0 && clock.now() - this.#announcedAt < announceMilliseconds) return;
    this.#announcedAt = clock.now();
    const { cluster } = broker;
    const shown = withOtherNodes(this.#tracker.problems, cluster, undefined);
    const omittedLosses = shown.filter((each) => isSummary(each) && lossProblems.some((kind) => kind === each.kind));
    const unshared = omittedLosses.length > 0 ? await this.#lossesOfAllNodes(snapshot) : [];
    const problems = [...unshared, ...shown.filter((each) => !omittedLosses.includes(each))].map(noticeOf);
    await broker.call("announceProblems", { node: cluster?.node ?? "", problems });
  }

  /** Without them, a loss that newer losses have displaced from a node's shared problems would be sent as ended. */
  async #lossesOfAllNodes(snapshot: Snapshot): Promise<CurrentProblem[]> {
    const { broker, clock } = this.#dependencies;
    const losses = (await broker.call("losses", {})).items.filter(({ accepted }) => accepted === undefined);
    const findings = findProblems({ ...snapshot, gauges: { ...snapshot.gauges, losses } }, clock.wallTime());
    const tracker = new ProblemTracker();
    tracker.record(
      clock.wallTime(),
      findings.filter(({ loss }) => loss !== undefined),
    );
    return tracker.problems;
  }

  async #snapshot(source: Broker["stats"] | undefined): Promise<Snapshot> {
    const { broker, build, clock, listener, faults } = this.#dependencies;
    const stats = await (source?.() ?? broker.stats());
    const conflicts = stats.statistics.clientIdConflicts > 0 ? await this.#conflicts() : [];
    const { gauges } = stats;
    const plugins = broker.plugins?.host?.read(stats.hooks.counters);
    const own = listener?.() ?? null;
    return {
      ...stats,
      gauges: {
        ...gauges,
        listeners: own === null ? gauges.listeners : [...gauges.listeners, own],
        faults: [...(gauges.faults ?? []), ...(faults?.() ?? []), ...(plugins?.faults ?? [])],
      },
      conflicts,
      pluginMetrics: plugins?.metrics ?? [],
      memory: process.memoryUsage(),
      cpu: process.cpuUsage(),
      processStart: performance.timeOrigin / 1000,
      watchedSeconds: (clock.now() - this.#createdAt) / 1000,
      build,
      transport: broker.transport,
      cluster: broker.cluster,
    };
  }

  /** Does not wait long for other nodes: the problem is then reported with the last known clients. */
  async #conflicts(): Promise<NonNullable<Snapshot["conflicts"]>> {
    const { broker, clock } = this.#dependencies;
    const result = await within(clock, otherNodesMilliseconds, broker.call("clientConflicts", {}));
    if (result !== timedOut) this.#lastConflicts = result.items;
    return this.#lastConflicts;
  }

  /** The statistics have only this node's flows, but every node reports the problems of all flows. */
  #requestFlows(): Promise<void> {
    const { broker, clock } = this.#dependencies;
    const { promise, resolve } = Promise.withResolvers<void>();
    const deadline = clock.after(otherNodesMilliseconds, resolve);
    const finish = (flows: readonly FlowStatus[] | null): void => {
      this.#flows = flows;
      this.#flowsRequest = null;
      deadline.cancel();
      resolve();
    };
    broker.call("flows", null).then(finish, () => finish(null));
    return promise;
  }
}
