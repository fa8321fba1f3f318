import { AkasaError, assert } from "../../../foundation/base/mod.ts";
import { type KeySchema, section, withDefaults } from "../../../foundation/config/mod.ts";
import { mysqlLibrary, postgresqlLibrary } from "../../../foundation/outbound/mod.ts";
import {
  http,
  influxdb,
  kafka,
  kafkaLibrary,
  mysql,
  postgresql,
  s3,
  type TableTarget,
} from "../../../integrations/mod.ts";
import type { ConnectionSettings, Driver, DriverSettings, WriteOverlap } from "../driver.ts";
import type { ExpressionText, Settings } from "../definition/flow-definition.ts";
import { broker } from "./broker.ts";
import { file } from "./file.ts";
import { mqtt } from "./mqtt.ts";
import type { SinkOf } from "../../sink/mod.ts";

/** A sink type, which is also its key in a connection file. */
export type SinkType = string;

/** The module from which another thread can import a plugin's sink. */
export interface SinkOrigin {
  readonly plugin: string;
  readonly module: string;
  readonly from: string;
}

/** The sink types of this thread. Like imported modules, they are shared by its brokers and are never unloaded. */
const sinks = new Map<SinkType, { readonly sink: object; readonly origin: SinkOrigin | null }>();

for (const [type, sink] of Object.entries({ mysql, postgresql, influxdb, kafka, mqtt, http, file, s3, broker })) {
  registerSink(type, sink, null);
}

/**
 * Adds a sink type. A plugin may replace its own sink.
 * @param sink implements `Sink`
 * @throws AkasaError `config_invalid` if the type is taken
 */
export function registerSink(type: SinkType, sink: object, origin: SinkOrigin | null): void {
  if (origin !== null && sinks.has(type) && sinks.get(type)?.origin?.plugin !== origin.plugin) {
    throw new AkasaError("config_invalid", `plugin ${origin.plugin}: the connection type ${type} already exists`);
  }
  sinks.set(type, { sink, origin });
}

/** The origins of the sinks of plugins, by type. */
export function sinkOrigins(): ReadonlyMap<SinkType, SinkOrigin> {
  return new Map([...sinks].flatMap(([type, { origin }]) => (origin === null ? [] : [[type, origin]])));
}

/** All sink types. */
export function sinkTypes(): readonly SinkType[] {
  return [...sinks.keys()];
}

export function isSinkType(name: string): boolean {
  return sinks.has(name);
}

/** The cast is safe: each sink's schema validates its settings when they are read. */
function sinkOf(name: SinkType): SinkOf<unknown, unknown> {
  const entry = sinks.get(name);
  assert(entry !== undefined, "a valid connection has a registered type");
  return entry.sink as SinkOf<unknown, unknown>;
}

/** The schema of a connection file, which must have exactly one sink type. */
export function connectionSchema(): KeySchema {
  const types = sinkTypes()
    .filter((name) => name !== "broker")
    .map((name): [string, KeySchema] => [
      name,
      { ...section(`A connection to ${name}.`, sinkOf(name).connectionKeys), type: ["object", "null"], default: null },
    ]);
  return section("A connection.", Object.fromEntries(types));
}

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

/** What identifies a row of a sink. */
export interface RowKey {
  readonly table: string;
  /** Names of expressions, or keys of `all_fields`. */
  readonly columns: readonly string[];
  /** True if a null leaves the stored value unchanged. */
  readonly skipsNulls: boolean;
}

/** The key by which a second result of a time window replaces the first. Null if the sink gets both results. */
export function rowKeyOf(name: SinkType, target: Settings): RowKey | null {
  if (name === "influxdb") {
    const tags = Object.keys(expressionsOf(name, target)).filter((key) => key.startsWith("tags."));
    return { table: "", columns: ["measurement", ...tags, "time"], skipsNulls: true };
  }
  if (name !== "postgresql" && name !== "mysql") return null;
  const { table, upsert } = target as Pick<TableTarget, "table" | "upsert">;
  return upsert.length === 0 ? null : { table, columns: upsert, skipsNulls: false };
}

/** The expressions of a target by name. */
export function expressionsOf(name: SinkType, target: Settings): Readonly<Record<string, ExpressionText>> {
  return sinkOf(name).expressions(target);
}

const libraries = new Map<SinkType, () => Promise<unknown>>([
  ["kafka", kafkaLibrary],
  ["mqtt", () => import("mqtt")],
  ["mysql", mysqlLibrary],
  ["postgresql", postgresqlLibrary],
]);

/** Loads the client library of a bundled sink, which takes seconds on a small or busy machine. */
export async function loadLibrary(name: SinkType): Promise<void> {
  await libraries.get(name)?.();
}

/** Connects to a sink and authenticates. Rejects on failure. */
export function testConnection(name: SinkType, settings: ConnectionSettings<Settings>): Promise<void> {
  return sinkOf(name).test(settings);
}

/** Opens a driver, loading its client library if necessary. */
export function openDriver(name: SinkType, settings: DriverSettings<Settings, Settings>): Promise<Driver> {
  return sinkOf(name).open(settings);
}
