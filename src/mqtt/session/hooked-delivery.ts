import { HookMessage, type HookPoint, type HookRunner } from "../hooks/mod.ts";
import { clientFields, filterText, localName, type ReasonCode } from "../../foundation/protocol/mod.ts";
import type { Subscription } from "../router/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";

/** Runs the deliver hooks for one subscriber. Returns the original or modified message, or null to drop it. */
export function admitted(
  hooks: HookRunner,
  point: HookPoint<"deliver">,
  publication: Publication,
  subscription: Subscription,
): Publication | null {
  const message = new HookMessage(publication, null);
  const { clientId, tenant } = clientFields(subscription.subscriber.clientId);
  const filter = filterOf(subscription);
  const delivery = tenant === undefined ? { clientId, filter, message } : { clientId, tenant, filter, message };
  const result = hooks.admits(point, delivery) ? message.result() : null;
  message.seal();
  if (result !== null && result !== publication) {
    // Access rules are checked again when a queued message is sent, possibly by another process.
    const { accessTopic } = publication;
    result.publishedTopic = result.topic.name === accessTopic ? null : accessTopic;
  }
  return result;
}

/** Calls the `acknowledged` hooks. */
export function notifyAcknowledged(
  hooks: HookRunner,
  point: HookPoint<"acknowledged">,
  clientId: string,
  ack: {
    readonly packetId: number;
    readonly qos: 1 | 2;
    readonly reasonCode: number;
    readonly publication: Publication | null;
  },
): void {
  const { packetId, qos, publication } = ack;
  // The codec has already validated the reason code.
  const reasonCode = ack.reasonCode as ReasonCode;
  const message = publication === null ? null : new HookMessage(publication, null);
  hooks.observe(point, { ...clientFields(clientId), packetId, qos, reasonCode, message }, message);
}

function filterOf({ group, node }: Subscription): string {
  return filterText({ filter: localName(node.filter), shareName: group?.shareName ?? null });
}
