// Finds the retained Sparkplug births from which a flow starts if it was added after the edge nodes had connected.
import { inAllTenants, localName, qualified, tenantOf, type TopicFilter } from "../../../foundation/protocol/mod.ts";
import { certificatesPrefix, sparkplugTopicOf } from "../../rules/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { streamAddressOf } from "../definition/stream-address.ts";
import type { BridgeStorage } from "./bridge-storage.ts";

/** The retained messages of a shard. */
export type RetainedAccess = Pick<BridgeStorage, "retained" | "retainedSourceCheck">;

/** A retained birth, or its copy under `$sparkplug/certificates/`. */
export interface RetainedBirth {
  /** The topic on which the edge node has published the birth. */
  readonly topic: string;
  readonly message: Publication;
}

/**
 * Returns the latest retained birth of each edge node and device below the prefixes of the filters. A DBIRTH that is
 * older than the NBIRTH is left out, because the NBIRTH has ended it.
 * @param now monotonic milliseconds
 */
export function retainedBirths(access: RetainedAccess, filters: readonly string[], now: number): RetainedBirth[] {
  const sources = access.retainedSourceCheck?.() ?? null;
  const latest = new Map<string, RetainedBirth & { readonly node: string }>();
  for (const filter of new Set(filters.flatMap(birthFiltersOf))) {
    for (const cursor = access.retained.match(filter); !cursor.done;) {
      const message = cursor.next(1000);
      const scope = message === null ? null : sparkplugTopicOf(message.topic.name);
      if (message === null || scope === null) continue;
      if (message.secondsLeft(now) === 0 || sources?.allows(message) === false) continue;
      const { name } = message.topic;
      const key = `${scope.node}/${scope.device}`;
      const topic = qualified(tenantOf(name), localName(name).slice(scope.isCopy ? certificatesPrefix.length : 0));
      if (message.receivedAt >= arrivalOf(latest.get(key))) latest.set(key, { topic, message, node: scope.node });
    }
  }
  // The store keeps whole milliseconds.
  return [...latest.values()].filter((birth) => arrivalOf(birth) + 1 >= arrivalOf(latest.get(`${birth.node}/`)));
}

function arrivalOf(birth: RetainedBirth | undefined): number {
  return birth?.message.receivedAt ?? -Infinity;
}

/** Narrow filters, so that a flow with `#` does not walk all retained messages. A stream has its own, older births. */
function birthFiltersOf(filter: string): TopicFilter[] {
  if (streamAddressOf(filter) !== null) return [];
  const levels = filter.replace(certificatesPrefix, "").split("/");
  const namespace = levels.findIndex((level) => level === "spBv1.0" || level === "#");
  const prefixes = ["", [...levels.slice(0, Math.max(0, namespace)), ""].join("/")];
  return prefixes
    .flatMap((prefix) => [`${prefix}spBv1.0/+/NBIRTH/+`, `${prefix}spBv1.0/+/DBIRTH/+/+`])
    .flatMap((births) => [births, certificatesPrefix + births])
    .flatMap((births) => inAllTenants(births as TopicFilter));
}
