import type { QueueLimits } from "./settings.ts";

/** Maximum number of messages per pump call, so that one client does not block the others. */
export const pumpedMax: number = 256;

/** A queue with more publishers is not indexed further, and all QoS 0 messages wait for its stored part. */
export const indexedPublishersMax: number = 16_384;

/** Older jobs that a member with a long queue is sent before that queue may pass the rest. */
export const jobRunMin: number = 128;

/** Messages in memory for an offline client: the head of a paused flow, or messages that need not be stored. */
const offlineMessagesMax: number = 8;

/** The size of a read that only examines stored messages. */
export const scannedBytes: number = 256 * 1024;

/** Stored messages kept in memory for a slow online client. */
export const onlineMessagesMax: number = 1024;

/** Returns how many queued messages a stored session may have for a message of this kind to stay in memory. */
export function windowOf(
  session: { readonly online: boolean; readonly qosMin: number; readonly queueLimits: QueueLimits },
  kind: "stored" | "transient",
): number {
  if (session.online) return Math.min(onlineMessagesMax, session.queueLimits.queuedMessagesMax);
  return kind === "transient" || session.qosMin > 0 ? offlineMessagesMax : 0;
}
