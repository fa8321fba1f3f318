import type { Settings } from "../definition/flow-definition.ts";
import { openKafkaSource } from "./kafka-source.ts";
import { openMqttSource } from "./mqtt-source.ts";
import type { Source, SourceOptions } from "./source.ts";
import type { SinkType } from "../sinks/mod.ts";

const sources: Readonly<Partial<Record<SinkType, (options: SourceOptions<never>) => Source>>> = {
  mqtt: openMqttSource,
  kafka: openKafkaSource,
};

/** True if the connection type can be a source. */
export function isSourceType(name: SinkType): boolean {
  return sources[name] !== undefined;
}

/** Starts a source. The connection's schema has already validated its settings. */
export function openSource(name: SinkType, options: SourceOptions<Settings>): Source | null {
  return sources[name]?.(options as SourceOptions<never>) ?? null;
}
