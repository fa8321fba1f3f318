import { type KeySchema, section, withDefaults } from "../../config/mod.ts";
import type { ConnectionSettings, Driver, DriverSettings, WriteOverlap } from "../driver.ts";
import type { ExpressionText, Settings } from "../definition/flow-definition.ts";
import { broker } from "./broker.ts";
import { file } from "./file.ts";
import { http } from "./http.ts";
import { influxdb } from "./influxdb.ts";
import { kafka } from "./kafka.ts";
import { mqtt } from "./mqtt.ts";
import { mysql } from "./mysql.ts";
import { postgresql } from "./postgresql.ts";
import { s3 } from "./s3.ts";
import type { Sink } from "./sink.ts";

/** A sink type, which is also its key in a connection file. */
export type SinkType = "mysql" | "postgresql" | "influxdb" | "kafka" | "mqtt" | "http" | "file" | "s3" | "broker";

const sinks: Readonly<Record<SinkType, Sink<never, never>>> = {
  mysql,
  postgresql,
  influxdb,
  kafka,
  mqtt,
  http,
  file,
  s3,
  broker,
};

/** All sink types. */
export const sinkTypes: readonly SinkType[] = Object.keys(sinks) as SinkType[];

export function isSinkType(name: string): name is SinkType {
  return Object.hasOwn(sinks, name);
}

/** The casts are safe: each sink's schema validates its settings when they are read. */
function sinkOf(name: SinkType): Sink<unknown, unknown> {
  return sinks[name] as unknown as Sink<unknown, unknown>;
}

/** The schema of a connection file, which must have exactly one sink type. */
export const connectionSchema: KeySchema = section(
  "A connection.",
  Object.fromEntries(
    Object.entries(sinks)
      .filter(([name]) => name !== "broker")
      .map(([name, { connectionKeys }]) => [
        name,
        { ...section(`A connection to ${name}.`, connectionKeys), type: ["object", "null"], default: null },
      ]),
  ),
);

/** The schema of a flow's `to` section, without `connection`. */
export function targetSchema(name: SinkType): KeySchema {
  return section("The sink.", sinkOf(name).targetKeys);
}

/** Fills in the defaults of a sink's settings. */
export function completeSettings(
  name: SinkType,
  { connection, target }: { readonly connection: Settings; readonly target: Settings },
): { readonly connection: Settings; readonly target: Settings } {
  const { connectionKeys, targetKeys } = sinkOf(name);
  return {
    connection: withDefaults(section("", connectionKeys), connection) as Settings,
    target: withDefaults(section("", targetKeys), target) as Settings,
  };
}

/** Returns what is wrong with the combination of a connection's keys, or null. */
export function connectionProblem(name: SinkType, connection: Settings): string | null {
  return sinkOf(name).connectionProblem?.(connection) ?? null;
}

/** Returns what is wrong with the combination of a target's keys, or null. */
export function targetProblem(name: SinkType, target: Settings): string | null {
  return sinkOf(name).targetProblem?.(target) ?? null;
}

/** Returns null if a target's batches are written one at a time. */
export function overlapOf(name: SinkType, target: Settings): WriteOverlap | null {
  return sinkOf(name).overlap?.(target) ?? null;
}

/** See `Sink.holdsTopics`. */
export function holdsTopics(name: SinkType, target: Settings): boolean {
  return sinkOf(name).holdsTopics?.(target) === true;
}

/** The expressions of a target by name. */
export function expressionsOf(name: SinkType, target: Settings): Readonly<Record<string, ExpressionText>> {
  return sinkOf(name).expressions(target);
}

/** Connects to a sink and authenticates. Rejects on failure. */
export function testConnection(name: SinkType, settings: ConnectionSettings<Settings>): Promise<void> {
  return sinkOf(name).test(settings);
}

/** Opens a driver, loading its client library if necessary. */
export function openDriver(name: SinkType, settings: DriverSettings<Settings, Settings>): Promise<Driver> {
  return sinkOf(name).open(settings);
}
