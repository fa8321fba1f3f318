import type { UnparsableSample } from "../steps/unparsable.ts";

/**
 * `paused`: the flow continues when an operator resumes it, or when its configuration error is fixed. `invalid`: its
 * file has an error and no earlier version is running. `orphaned`: its queue or dead letters remain without a flow
 * file. `moving`: its queue is the source or the target of a move, or is changing nodes.
 */
export type FlowState = "running" | "retrying" | "paused" | "invalid" | "orphaned" | "moving";

/** The current status of a flow. Counters reset when the process restarts. */
export interface FlowStatus {
  readonly name: string;
  readonly connection: string;
  /** The cluster node that has the flow. Absent for a standalone broker. */
  readonly node?: string;
  readonly state: FlowState;
  /** The current error; empty if there is none. It never quotes a payload. */
  readonly error: string;
  /** The full text of `error`, which may quote payloads. Absent: `error` is the full text. */
  readonly errorDetail?: string;
  /** Present during a pause that only `resume` ends. */
  readonly isPausedByOperator?: true;
  readonly written: number;
  readonly filtered: number;
  /** Messages that a `where` step has filtered out because of a null. They are not included in `filtered`. */
  readonly unparsable: number;
  /** The latest unparsable message of up to ten topics, oldest first. */
  readonly unparsableSamples: readonly UnparsableSample[];
  /** Messages that were rejected and stored as dead letters. */
  readonly dead: number;
  /** Messages that expired before they could be written. */
  readonly expired: number;
  /** Messages lost because the queue or the dead-letter queue was full, or because a stream deleted them unread. */
  readonly dropped: number;
  readonly errors: number;
  /** Messages and bytes that are queued or being written. */
  readonly queuedMessages: number;
  readonly queuedBytes: number;
  /** Age of the oldest queued message. */
  readonly oldestSeconds: number;
  /** Queue usage, from 0 to 1. */
  readonly queueFilled: number;
  /** Set when usage reaches 0.8, and cleared when it falls below 0.7. */
  readonly almostFull: boolean;
  readonly deadLetters: number;
  /** Messages that keep failing, and hold back their topics. Absent if none. */
  readonly failing?: number;
  /** True if further rejected messages are dropped. */
  readonly deadLettersFull: boolean;
  /** The error in the flow's file or its connection file. An earlier version may still be running. Absent if none. */
  readonly fileError?: string;
  /** Queued messages and dead letters that no flow will write until an operator moves them. Absent if none. */
  readonly orphanedMessages?: number;
  /** Messages in the flow's streams that it has not read yet. Absent if `from` names no stream. */
  readonly streamLag?: number;
  /** When this version of the flow began to count, in milliseconds since 1970. Absent if the flow does not run. */
  readonly countedSince?: number;
  /** Readings that were too late for their window, and became dead letters. Absent without a window. */
  readonly late?: number;
  /** Readings that a window skipped as copies. Their messages count as filtered. Absent without a window. */
  readonly duplicates?: number;
  /** Present if a window's `id` had no effect, for lack of a device time or `max_resent_readings`. */
  readonly hasUnusedId?: true;
  /** An estimate of the `max_bytes` that the windows need. Absent unless windows have recently been evicted. */
  readonly neededWindowBytes?: number;
}

/** Queue usage at which the almost-full alarm is raised, and below which it is cleared. */
const alarmUsage = 0.8;
const alarmClearUsage = 0.7;

/** Returns the state of the almost-full alarm for a queue usage, given its previous state. */
export function isAlmostFull(filled: number, before: { readonly almostFull: boolean }): boolean {
  return filled >= (before.almostFull ? alarmClearUsage : alarmUsage);
}
