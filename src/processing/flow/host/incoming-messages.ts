// Stores the messages of bridges and all other sources in the queues of their flows.
import { DropReason, type LocalSession } from "../../../mqtt/session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { BatchMessage } from "../batch.ts";
import { isVendorFilter, remoteFilterMatches } from "../bridge/remote-filters.ts";
import type { SourceFilter } from "../bridge/remote-subscriptions.ts";
import { syntheticSubscription } from "./dead-letter-queue.ts";
import type { FlowsDependencies } from "./flows-dependencies.ts";

/** The result of {@link IncomingMessages.store}. */
export interface StoredMessages {
  /** The index of the first QoS 1 message that was not stored, or the number of messages. */
  readonly taken: number;
  /** Why that message was not stored; empty if all messages were handled. */
  readonly blockage: string;
  /** The topics of the messages that no flow wants. */
  readonly unwantedTopics: readonly string[];
}

type FlowsOf = (topic: string) => readonly string[];

type Dependencies = Pick<FlowsDependencies, "storage" | "sessions" | "clock">;

const storeFailing = "this broker cannot store messages";

/** Stores the messages of one bridge or source. Several batches may wait for their commits at a time. */
export class IncomingMessages {
  readonly #dependencies: Dependencies;
  /** The number of the last QoS 1 message that was added to its queues. */
  #lastTaken: number | null = null;
  /** Why the last batch was not stored completely; empty if it was. */
  #blockage = "";

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Adds each message to the queues of all flows that want it, or to none, and resolves when that is committed. A QoS 1
   * message that does not fit holds back the later QoS 1 messages. QoS 0 messages cannot wait at their source, so a
   * full queue or a failing store drops and counts them.
   * @param after see `InboxOptions.store`
   */
  async store(messages: readonly BatchMessage[], flowsOf: FlowsOf, after: number | null): Promise<StoredMessages> {
    const { storage, sessions, clock } = this.#dependencies;
    const receivedAt = clock.now();
    for (const { publication } of messages) Object.assign(publication, { receivedAt });
    let result: StoredMessages = { taken: 0, blockage: "", unwantedTopics: [] };
    if ((await storage?.commit(() => (result = this.#enqueue(messages, flowsOf, after)))) === true) return result;
    for (const { publication } of messages.filter((message) => message.publication.qos === 0)) {
      for (const flow of flowsOf(publication.topic.name))
        sessions.get(`$flow/${flow}`)?.drop(DropReason.storeRefused, publication);
    }
    return { taken: 0, blockage: storeFailing, unwantedTopics: [] };
  }

  #enqueue(messages: readonly BatchMessage[], flowsOf: FlowsOf, after: number | null): StoredMessages {
    const { sessions } = this.#dependencies;
    const mayFollow = after === null || after === this.#lastTaken;
    let [taken, blockage] = mayFollow ? [messages.length, ""] : [0, this.#blockage || storeFailing];
    const unwantedTopics: string[] = [];
    const queueOf = (flow: string): LocalSession | undefined => sessions.get(`$flow/${flow}`);
    for (const [index, { publication: message, number }] of messages.entries()) {
      if (message.qos > 0 && blockage !== "") continue;
      const flows = flowsOf(message.topic.name);
      if (flows.length === 0) unwantedTopics.push(message.topic.name);
      const refusing = message.qos === 0 ? undefined : flows.find((flow) => queueOf(flow)?.refusesOthers(0) ?? true);
      if (refusing !== undefined) {
        [taken, blockage] = [index, `the queue of flow ${refusing} is full`];
        continue;
      }
      if (message.qos > 0) this.#lastTaken = number;
      for (const flow of flows) add(message, queueOf(flow));
    }
    this.#blockage = blockage;
    return { taken, blockage, unwantedTopics };
  }
}

function add(message: Publication, queue: LocalSession | undefined): void {
  if (queue === undefined) return;
  const isFull = queue.refusesWhenFull ? queue.refusesOthers(0) : queue.filled >= 1;
  if (isFull && (message.qos === 0 || !queue.refusesWhenFull)) queue.drop(DropReason.queueFull, message);
  else queue.takeOver(message, syntheticSubscription(queue));
}

/** A topic that matches no filter can only come from a vendor's filter, or from a removed filter. */
export function flowsFor(topic: string, filters: readonly SourceFilter[]): readonly string[] {
  const matching = filters.filter(({ filter }) => remoteFilterMatches(filter, topic));
  const wanting = matching.length > 0 ? matching : filters.filter(({ filter }) => isVendorFilter(filter));
  return [...new Set(wanting.map(({ flow }) => flow))];
}
