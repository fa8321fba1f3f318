import { performance } from "node:perf_hooks";
import type { Broker, BrokerStats, CertificateStats, ListenerStats } from "../broker/mod.ts";

/** A snapshot of all values that one scrape reports. */
export interface Reading extends BrokerStats {
  readonly certificates?: CertificateStats;
  readonly memory: NodeJS.MemoryUsage;
  /** CPU time since process start, in microseconds. */
  readonly cpu: NodeJS.CpuUsage;
  /** Seconds since the Unix epoch. */
  readonly processStart: number;
  readonly build: Build;
  readonly transport: Broker["transport"];
  readonly cluster: Broker["cluster"];
}

/** Identifies the running broker. */
export interface Build {
  readonly version: string;
  readonly nodeId: string;
}

/**
 * Takes a snapshot of a broker and its process, without pausing the broker.
 * @param own the HTTP listener's handshake statistics, if it uses TLS or the PROXY protocol
 */
export async function read(broker: Broker, build: Build, own: ListenerStats | null): Promise<Reading> {
  const numbers = await broker.read();
  const { gauges } = numbers;
  return {
    ...numbers,
    gauges: own === null ? gauges : { ...gauges, listeners: [...gauges.listeners, own] },
    memory: process.memoryUsage(),
    cpu: process.cpuUsage(),
    processStart: performance.timeOrigin / 1000,
    build,
    transport: broker.transport,
    cluster: broker.cluster,
  };
}
