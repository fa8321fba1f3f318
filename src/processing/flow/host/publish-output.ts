// Publishes the output of a flow on this broker.
import type { Logger } from "../../../foundation/base/mod.ts";
import { readBatch } from "../batch.ts";
import { isDeadlocked } from "./deadlock.ts";
import type { FlowTable } from "./flow-table.ts";
import { type PublishedMessage, publishedMessageOf, servesSeveralTenants } from "./published-message.ts";

/** Dependencies of {@link publishOutput}. */
export interface OutputDependencies {
  /** See `FlowsDependencies.publish`. */
  readonly publish: (
    messages: readonly PublishedMessage[],
    onImpossible: (message: { readonly topic: string }, reason: string) => void,
    options?: {
      readonly mustTake?: (message: PublishedMessage) => boolean;
      readonly mayWait?: () => boolean;
      readonly isFromSource?: boolean;
      readonly onRefused?: (message: PublishedMessage, reason: string) => void;
      readonly onAccepted?: () => void;
    },
  ) => Promise<number>;
  readonly logger: Logger;
  /** The flows of this shard. */
  readonly flows: FlowTable;
}

/** The result of {@link publishOutput}. */
export interface PublishedOutput {
  /** The number of leading messages that were handled. */
  readonly taken: number;
  /** The handled messages that a rule or a limit of their tenant has refused. */
  readonly refusals: readonly (readonly [index: number, reason: string])[];
}

const tenantLimit = "a quota or a queue of the message's tenant is full";

/**
 * @param number identifies the batch's flow
 * @param onAccepted see `BrokerSettings.publish`
 */
export async function publishOutput(
  { publish, logger, flows }: OutputDependencies,
  number: number,
  bytes: Uint8Array,
  onAccepted: () => void,
): Promise<PublishedOutput> {
  const flow = flows.byNumber("running", number)?.flow;
  const refusals: [index: number, reason: string][] = [];
  const isShared = flow !== undefined && servesSeveralTenants(flow.definition);
  const messages = readBatch(bytes).map(({ publication }, index) => {
    const message = publishedMessageOf(publication);
    return isShared && message.tenant
      ? { ...message, onTenantLimit: () => refusals.push([index, tenantLimit]) }
      : message;
  });
  const onImpossible = ({ topic }: { readonly topic: string }, reason: string): void => {
    logger.warn("flow message permanently rejected by this broker", { topic, reason });
  };
  const onRefused = (message: PublishedMessage, reason: string): void => {
    refusals.push([messages.indexOf(message), reason]);
  };
  // The output of a closed flow must not follow the output of its next version, which repeats the batch.
  const mayWait = (): boolean => (flows.byNumber("running", number) ?? flows.byNumber("closing", number)) !== undefined;
  const definition = (flow ?? flows.byNumber("closing", number)?.flow)?.definition;
  // The output of a flow that is gone is treated like the output of a source.
  const options = { mayWait, onRefused, onAccepted, isFromSource: definition?.source !== null };
  let taken = await publish(messages, onImpossible, options);
  if (flow === undefined || flows.running(flow.definition.name)?.flow !== flow) return { taken, refusals };
  const isInCycle = (message: PublishedMessage): boolean => {
    const running = flows.all("running").map((open) => open.flow);
    flow.refusedBy(running.filter((other) => other.refuses(message)));
    return isDeadlocked(flow);
  };
  const refused = messages[taken];
  if (refused !== undefined && isInCycle(refused) && flow.mayOverfill) {
    // Each message published this way also leaves this flow's own queue.
    taken += await publish(messages.slice(taken), onImpossible, { ...options, mustTake: isInCycle });
  }
  if (taken === messages.length) flow.refusedBy([]);
  return { taken, refusals };
}
