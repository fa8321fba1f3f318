import { HookMessage, type HookPoint, type HookRunner } from "../../hooks/mod.ts";
import { clientFields, filterText, localName } from "../../../foundation/protocol/mod.ts";
import type { Subscription } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";

/** Runs the deliver hooks for one subscriber. Returns the original or modified message, or null to drop it. */
export function admitted(
  hooks: HookRunner,
  point: HookPoint<"deliver">,
  publication: Publication,
  { subscriber, node, group }: Subscription,
): Publication | null {
  const message = new HookMessage(publication, null);
  const { clientId, tenant } = clientFields(subscriber.clientId);
  const filter = filterText({ filter: localName(node.filter), shareName: group?.shareName ?? null });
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
