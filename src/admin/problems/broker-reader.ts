import { performance } from "node:perf_hooks";
import type { Clock, Fault } from "../../foundation/base/mod.ts";
import type { Broker, FlowStatus, ListenerStats } from "../../server/broker/mod.ts";
import { findProblems } from "./table.ts";
import { ProblemTracker } from "./tracker.ts";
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
}

/** A probe or a scrape waits this long for the flows of other nodes, and then uses their last known status. */
const flowsMilliseconds = 250;

/** Takes snapshots of a broker and its process, without pausing the broker, and tracks the problems in them. */
export class BrokerReader {
  readonly #dependencies: BrokerReaderDependencies;
  readonly #tracker = new ProblemTracker();
  #flows: readonly FlowStatus[] | null = null;
  #flowsRequest: Promise<void> | null = null;
  #started = 0;
  #recorded = 0;

  constructor(dependencies: BrokerReaderDependencies) {
    this.#dependencies = dependencies;
  }

  readonly read = async (): Promise<Reading> => {
    const sequence = ++this.#started;
    const [snapshot] = await Promise.all([this.#snapshot(), (this.#flowsRequest ??= this.#requestFlows())]);
    // An overtaken snapshot would turn the counters back, and their growth would count twice.
    if (sequence > this.#recorded) {
      this.#recorded = sequence;
      const time = this.#dependencies.clock.wallTime();
      this.#tracker.record(time, findProblems({ ...snapshot, flows: this.#flows ?? snapshot.flows }, time));
    }
    return { ...snapshot, problems: this.#tracker.problems, warnings: this.#tracker.warnings };
  };

  async #snapshot(): Promise<Snapshot> {
    const { broker, build, listener, faults } = this.#dependencies;
    const stats = await broker.read();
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
      pluginMetrics: plugins?.metrics ?? [],
      memory: process.memoryUsage(),
      cpu: process.cpuUsage(),
      processStart: performance.timeOrigin / 1000,
      build,
      transport: broker.transport,
      cluster: broker.cluster,
    };
  }

  /** The statistics have only this node's flows, but every node reports the problems of all flows. */
  #requestFlows(): Promise<void> {
    const { broker, clock } = this.#dependencies;
    const { promise, resolve } = Promise.withResolvers<void>();
    const deadline = broker.cluster === null ? null : clock.after(flowsMilliseconds, resolve);
    const finish = (flows: readonly FlowStatus[] | null): void => {
      this.#flows = flows;
      this.#flowsRequest = null;
      deadline?.cancel();
      resolve();
    };
    broker.call("flows", null).then(finish, () => finish(null));
    return promise;
  }
}
