import { getHeapStatistics } from "node:v8";
import type { Config, ConfigInput } from "./config.ts";
import { memoryBudget } from "./memory-budget.ts";

/** Share of the heap that queued messages, wills and retained messages may each use by default. */
const messageShare = 0.25;

/** Upper bound of that default, in bytes. */
const messageBytesMax = 1024 * 1024 * 1024;

/** Bytes of the heap that V8's young generation and an idle broker use. */
const reservedBytes = 96 * 1024 * 1024;

/** Upper bound of the default session limit. */
const sessionsMax = 1_000_000;

/** Heap bytes per session: several times the typical size, and enough for the longest client identifier. */
const sessionShareBytes = 2048;

/**
 * Shares of the data memory (see memory-budget.ts). The rest is left for connections, the store, copies of messages in
 * transit, and garbage.
 */
const dataShare = { retained: 1 / 5, queued: 1 / 8, sessions: 1 / 2, buffer: 1 / 12, packet: 1 / 32 } as const;

/** The smallest value that `max_shard_waiting_bytes` accepts; also used for the other buffers. */
const bufferBytesMin = 1024 * 1024;

/** The data memory is sized for this many clients that stop reading at the same time. */
const slowClientsMax = 1024;

/** The smallest value that `max_output_bytes_per_connection` accepts. */
const outputBytesMin = 128 * 1024;

/** Bytes of the V8 heap that are available for sessions, subscriptions and messages. */
export function memoryForObjects(): number {
  return Math.max(reservedBytes / 8, getHeapStatistics().heap_size_limit - reservedBytes);
}

/** Replaces `null` in the limits that depend on the available memory with the number that the broker enforces. */
export function withMemoryDefaults(config: ConfigInput): Config {
  const heapBytes = memoryForObjects();
  const { dataBytes, shards } = memoryBudget(config);
  const messageBytes = (bytes: number): number =>
    Math.floor(Math.min(messageBytesMax, heapBytes * messageShare, bytes));
  const sessionBytes = Math.min(heapBytes, dataBytes * dataShare.sessions);
  return Object.freeze({
    ...config,
    max_sessions: config.max_sessions ?? Math.min(sessionsMax, Math.floor(sessionBytes / sessionShareBytes)),
    max_queued_bytes: config.max_queued_bytes ?? messageBytes(dataBytes * dataShare.queued),
    // Every shard holds a copy of all retained messages.
    max_retained_bytes: config.max_retained_bytes ?? messageBytes((dataBytes * dataShare.retained) / shards),
  });
}

/**
 * Lowers the fixed defaults of buffer sizes if the available memory is too small for them.
 * @param given the keys that the user has set, which keep their values
 */
export function withBufferDefaults(config: ConfigInput, given: Readonly<Record<string, unknown>>): ConfigInput {
  const { dataBytes, shards } = memoryBudget(config);
  const bufferBytes = dataBytes * dataShare.buffer;
  const affordable = {
    max_connect_bytes: bufferBytes,
    max_read_ahead_bytes: bufferBytes / shards,
    max_output_burst_bytes: bufferBytes / shards,
    max_shard_waiting_bytes: bufferBytes / shards,
    // A message is copied several times before it reaches the disk, and once for each shard.
    max_packet_size_server: (dataBytes * dataShare.packet) / Math.min(shards, 4),
    max_output_bytes_per_connection: dataBytes / slowClientsMax,
  };
  const lowered = Object.entries(affordable)
    .filter(([key]) => given[key] === undefined)
    .map(([key, bytes]) => {
      const fixedDefault = config[key as keyof typeof affordable];
      const minimum = key === "max_output_bytes_per_connection" ? outputBytesMin : bufferBytesMin;
      return [key, Math.min(fixedDefault, Math.max(minimum, Math.floor(bytes)))] as const;
    });
  return { ...config, ...Object.fromEntries(lowered) };
}
