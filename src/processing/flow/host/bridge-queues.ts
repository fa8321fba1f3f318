// Stores the messages that a bridge receives in the queues of its source flows.
import { DropReason, type LocalSession } from "../../../mqtt/session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { isVendorFilter, remoteFilterMatches } from "../bridge/remote-filters.ts";
import type { SourceFilter } from "../bridge/remote-subscriptions.ts";
import { syntheticSubscription } from "./dead-letters.ts";

/** The result of {@link enqueueIncoming}. */
export interface Enqueued {
  /** The index of the first QoS 1 message that was not stored, or the number of messages. */
  readonly taken: number;
  /** The flow whose queue is full; null if all messages were handled. */
  readonly blockedBy: string | null;
  /** The topic of a message that no flow wants; null if there was none. */
  readonly unwantedTopic: string | null;
}

/**
 * Adds each message to the queues of all flows that want it, or to none. A QoS 1 message that does not fit holds back
 * the later QoS 1 messages. QoS 0 messages cannot wait at the remote broker, so a full queue drops and counts them.
 */
export function enqueueIncoming(
  messages: readonly Publication[],
  filters: readonly SourceFilter[],
  sessions: ReadonlyMap<string, LocalSession>,
): Enqueued {
  let taken = messages.length;
  let blockedBy: string | null = null;
  let unwantedTopic: string | null = null;
  const queueOf = (flow: string): LocalSession | undefined => sessions.get(`$flow/${flow}`);
  for (const [index, message] of messages.entries()) {
    if (message.qos > 0 && blockedBy !== null) continue;
    const flows = flowsFor(message.topic.name, filters);
    if (flows.length === 0) unwantedTopic = message.topic.name;
    const refusing = message.qos === 0 ? undefined : flows.find((flow) => queueOf(flow)?.refusesOthers(0) ?? true);
    if (refusing !== undefined) {
      [taken, blockedBy] = [index, refusing];
      continue;
    }
    for (const queue of flows.flatMap((flow) => queueOf(flow) ?? [])) {
      const isFull = queue.refusesWhenFull ? queue.refusesOthers(0) : queue.filled >= 1;
      if (isFull && (message.qos === 0 || !queue.refusesWhenFull)) queue.drop(DropReason.queueFull, message);
      else queue.takeOver(message, syntheticSubscription(queue));
    }
  }
  return { taken, blockedBy, unwantedTopic };
}

/** Counts the QoS 0 messages as dropped, because the store is failing. */
export function dropUnstored(
  messages: readonly Publication[],
  filters: readonly SourceFilter[],
  sessions: ReadonlyMap<string, LocalSession>,
): void {
  for (const message of messages.filter(({ qos }) => qos === 0)) {
    for (const flow of flowsFor(message.topic.name, filters)) {
      sessions.get(`$flow/${flow}`)?.drop(DropReason.storeRefused, message);
    }
  }
}

/** A topic that matches no filter can only come from a vendor's filter, or from a removed filter. */
function flowsFor(topic: string, filters: readonly SourceFilter[]): readonly string[] {
  const matching = filters.filter(({ filter }) => remoteFilterMatches(filter, topic));
  const wanting = matching.length > 0 ? matching : filters.filter(({ filter }) => isVendorFilter(filter));
  return [...new Set(wanting.map(({ flow }) => flow))];
}
