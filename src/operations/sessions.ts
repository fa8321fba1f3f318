import { disconnectClient } from "../connection/mod.ts";
import { ReasonCode } from "../protocol/mod.ts";
import { LocalSession, OutState } from "../session/mod.ts";
import type { ClientArgs } from "./clients.ts";
import type { OperationShard } from "./operation.ts";
import { type MessageReport, messageReport, payloadBytesMax } from "./retained.ts";
import { sessionKeyOf } from "./tenants.ts";

/** A message in a client's queue. */
export interface QueuedReport extends MessageReport {
  /** `sent`: it was sent and is not acknowledged. */
  readonly state: "waiting" | "sent";
}

/** The next messages for a client. */
export interface QueueReport {
  readonly items: readonly QueuedReport[];
  /** All queued messages, including messages that are only on disk. */
  readonly queuedMessages: number;
  readonly queuedBytes: number;
}

/** Selects the head of a client's queue. */
export interface QueueArgs extends ClientArgs {
  /** Default 100. */
  readonly limit?: number;
  readonly payloads?: boolean;
}

/** Peeks at a client's queue. Returns null if the session is not on this shard. */
export function showQueue({ context }: OperationShard, args: QueueArgs): QueueReport | null {
  const { limit = 100, payloads = false } = args;
  const session = context.dependencies.sessions.get(sessionKeyOf(args));
  if (session === null) return null;
  const items: QueuedReport[] = [];
  let bytes = 0;
  const { outbox } = session;
  outbox?.forEach((position) => {
    const publication = outbox.publication(position);
    if (publication === null || items.length >= limit || bytes >= payloadBytesMax) return;
    if (payloads) bytes += publication.payload.length;
    const state = outbox.state(position) === OutState.queued ? "waiting" : "sent";
    items.push({ ...messageReport(publication, context.turn.now, payloads), qos: outbox.qos(position), state });
  });
  return { items, queuedMessages: session.queued, queuedBytes: session.queuedBytes };
}

/**
 * Deletes a session with its subscriptions and queue, and publishes a pending will. Returns null if the session is not
 * on this shard or belongs to an in-process client, which would silently stop receiving messages.
 */
export function endSession(shard: OperationShard, args: ClientArgs): Promise<true | null> {
  const clientId = sessionKeyOf(args);
  const { context } = shard;
  const { sessions, journal } = context.dependencies;
  return shard.act(null, () => {
    const found = sessions.get(clientId);
    if (found === null || (found instanceof LocalSession && found.online)) return null;
    journal.begin();
    disconnectClient(context, clientId, ReasonCode.administrativeAction, "the session was ended");
    const session = sessions.get(clientId);
    if (session !== null) sessions.end(session);
    return true;
  });
}
