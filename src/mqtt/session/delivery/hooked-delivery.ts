import { HookMessage, type HookPoint } from "../../hooks/mod.ts";
import { clientFields } from "../../../foundation/protocol/mod.ts";
import { localFilterOf, type Subscription } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { DropReports } from "./drop-message.ts";

/** Runs the deliver hooks for one subscriber. Returns the original or modified message, or null to drop it. */
export function admitted(
  { hooks, statistics }: DropReports,
  point: HookPoint<"deliver">,
  publication: Publication,
  subscription: Subscription,
): Publication | null {
  const { subscriber } = subscription;
  const message = new HookMessage(publication, null);
  const { clientId, tenant } = clientFields(subscriber.clientId);
  const filter = localFilterOf(subscription);
  const delivery = tenant === undefined ? { clientId, filter, message } : { clientId, tenant, filter, message };
  const verdict = hooks.admits(point, delivery);
  const result = verdict === true ? message.result() : null;
  message.seal();
  if (typeof verdict === "object" && publication.qos > 0) {
    const cause = { problem: "messagesDropped", ...verdict, reason: "a hook has failed" } as const;
    statistics.losses.open(tenant, cause).add(subscriber.clientId, publication.topic.name, 1);
  }
  if (result !== null && result !== publication) {
    // Access rules are checked again when a queued message is sent, possibly by another process.
    const { accessTopic } = publication;
    result.publishedTopic = result.topic.name === accessTopic ? null : accessTopic;
  }
  return result;
}
