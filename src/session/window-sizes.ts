import type { QueueLimits } from "./settings.ts";

/** Maximum number of messages per pump call, so that one client does not block the others. */
export const pumpedMax: number = 256;

/** Stored messages kept in memory for an offline client. The rest are loaded when it reconnects. */
export const offlineMessagesMax: number = 8;

/** Bytes of unacknowledged messages that a session may always keep, whatever the limits and the other sessions. */
export const freeSentBytes: number = 1024 * 1024;

/** Stored messages kept in memory for a slow online client. */
const onlineMessagesMax: number = 1024;

/** Returns how many queued messages a stored session may keep in memory. */
export function windowOf({
  online,
  queueLimits,
}: {
  readonly online: boolean;
  readonly queueLimits: QueueLimits;
}): number {
  return online ? Math.min(onlineMessagesMax, queueLimits.queuedMessagesMax) : offlineMessagesMax;
}
