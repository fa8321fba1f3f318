import type { FlowDefinition } from "../definition/flow-definition.ts";
import type { FlowStatus } from "../host/flow-status.ts";
import { noUnparsable } from "../steps/unparsable.ts";

/** The status of a flow that no node reports, because it is moving or failing over. Its counters are unknown. */
export function movingStatus({ name, connection }: FlowDefinition): FlowStatus {
  const counters = { written: 0, filtered: 0, dead: 0, expired: 0, dropped: 0, errors: 0, ...noUnparsable };
  const queue = { queuedMessages: 0, queuedBytes: 0, oldestSeconds: 0, queueFilled: 0, almostFull: false };
  const deadLetters = { deadLetters: 0, deadLettersFull: false };
  return { name, connection: connection.name, state: "moving", error: "", ...counters, ...queue, ...deadLetters };
}
