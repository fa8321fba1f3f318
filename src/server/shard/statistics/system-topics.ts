import { type Clock, packageVersion, repeat, type Timer } from "../../../foundation/base/mod.ts";
import type { Config } from "../../../foundation/config/mod.ts";
import type { TenantReport } from "../../operations/mod.ts";
import type { Broker } from "../start-shard.ts";
import { systemLoads, type SystemStats, systemValues, tenantValues } from "./system-values.ts";

/** Dependencies of {@link SystemTopics}. */
export interface SystemTopicsDependencies {
  readonly clock: Clock;
  /** Returns the statistics, or null if another process publishes them. */
  readonly read: () => SystemStats | null | Promise<SystemStats | null>;
  readonly actions: Pick<Broker, "publish" | "call">;
}

/** Starts publishing `$SYS` topics. Returns null if they are disabled. */
export function openSystemTopics(config: Config, dependencies: SystemTopicsDependencies): SystemTopics | null {
  return config.sys_interval_seconds === 0 ? null : new SystemTopics(config.sys_interval_seconds * 1000, dependencies);
}

/** Minutes over which loads are averaged. */
const windows = [1, 5, 15] as const;

/**
 * Publishes broker statistics as retained messages below `$SYS/broker`, with Mosquitto's topic names: all values at
 * startup, then the changed values at each interval.
 */
export class SystemTopics {
  readonly #dependencies: SystemTopicsDependencies;
  readonly #version = packageVersion();
  readonly #startedAt: number;
  readonly #published = new Map<string, string>();
  /** The published values of each tenant, in the order of `tenantValues`. */
  #tenants = new Map<string, readonly string[]>();
  #deletions = new Map<string, number>();
  readonly #counts: number[] = systemLoads.map(() => 0);
  /** For each load, one average per window. */
  readonly #loads: readonly number[][] = systemLoads.map(() => windows.map(() => 0));
  #clientsMax = 0;
  #last: number;
  readonly #timer: Timer;
  #stopped = false;

  constructor(intervalMilliseconds: number, dependencies: SystemTopicsDependencies) {
    this.#dependencies = dependencies;
    this.#startedAt = dependencies.clock.now();
    this.#last = this.#startedAt;
    let rounds = 0;
    // The first round is deferred, because it would make startup 10% slower.
    this.#timer = repeat(dependencies.clock, () => (rounds++ === 0 ? 0 : intervalMilliseconds), this.#begin.bind(this));
  }

  stop(): void {
    this.#stopped = true;
    this.#timer.cancel();
  }

  #begin(): Promise<void> | void {
    const reading = this.#dependencies.read();
    return reading instanceof Promise ? reading.then((later) => this.#round(later)) : this.#round(reading);
  }

  #round(read: SystemStats | null): void {
    if (this.#stopped) return;
    const { clock, actions } = this.#dependencies;
    if (read === null) {
      // If this process takes over publishing, it must publish all values again.
      this.#published.clear();
      this.#tenants.clear();
      return;
    }
    const now = clock.now();
    const reading = { ...read, uptime: (now - this.#startedAt) / 1000, memory: process.memoryUsage.rss() };
    this.#clientsMax = Math.max(this.#clientsMax, reading.statistics.clients);
    this.#publish("version", `akasa version ${this.#version}`);
    for (const value of systemValues) this.#publish(value.topic, String(value.read(reading)));
    this.#publish("clients/maximum", String(this.#clientsMax));
    this.#publishLoads(reading, (now - this.#last) / 60_000);
    if (reading.statistics.tenantClients > 0 || this.#tenants.size > 0) {
      void actions.call("tenants", {}).then((reports) => this.#publishTenants(reports));
    }
    this.#last = now;
  }

  /** Publishes the changed values of tenants with connected clients, and deletes the values of other tenants. */
  #publishTenants(reports: readonly TenantReport[]): void {
    if (this.#stopped) return;
    const before = this.#tenants;
    // A deletion has removed the topics of a tenant, so its next customer needs all values.
    const deletions = new Map(reports.map((report) => [report.tenant, report.deletions]));
    for (const tenant of before.keys())
      if (deletions.get(tenant) !== this.#deletions.get(tenant)) before.set(tenant, []);
    this.#deletions = deletions;
    const connected = reports.filter(({ clients }) => clients > 0);
    this.#tenants = new Map(
      connected.map((report) => [report.tenant, tenantValues.map(({ read }) => String(read(report)))]),
    );
    for (const tenant of new Set([...before.keys(), ...this.#tenants.keys()])) {
      for (const [index, { topic }] of tenantValues.entries()) {
        const value = this.#tenants.get(tenant)?.[index] ?? "";
        if (value !== before.get(tenant)?.[index]) this.#send(topic, value, tenant);
      }
    }
  }

  /** Publishes exponential moving averages, like the Unix load average. */
  #publishLoads({ statistics }: SystemStats, minutes: number): void {
    if (minutes === 0) return;
    for (const [index, { name, read }] of systemLoads.entries()) {
      const count = read(statistics);
      const perMinute = (count - (this.#counts[index] as number)) / minutes;
      this.#counts[index] = count;
      const averages = this.#loads[index] as number[];
      for (const [position, window] of windows.entries()) {
        const kept = Math.exp(-minutes / window);
        const average = (averages[position] as number) * kept + perMinute * (1 - kept);
        averages[position] = average;
        this.#publish(`load/${name}/${window}min`, average.toFixed(2));
      }
    }
  }

  #publish(name: string, value: string): void {
    if (this.#published.get(name) === value) return;
    this.#published.set(name, value);
    this.#send(name, value);
  }

  #send(name: string, payload: string, tenant?: string): void {
    void this.#dependencies.actions.publish({ topic: `$SYS/broker/${name}`, tenant, payload, retain: true });
  }
}
