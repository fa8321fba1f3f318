// The event of `authorizeSubscribe`, which compares filters as the access rules do.

import { coversFilter, overlapsFilter, type TopicPattern } from "../../security/authorization/mod.ts";
import {
  type FilterTarget,
  filterText,
  isTopicFilter,
  parseAddress,
  type Qos,
  type TopicFilter,
} from "../../foundation/protocol/mod.ts";
import type { Client } from "./hook-client.ts";
import type { SubscribeRight } from "./hook-events.ts";

/** @param target includes the client's mount point */
export function subscribeRight(client: Client, target: FilterTarget, qos: Qos, mountPoint = ""): SubscribeRight {
  // A subscription can be older than its stream, so the address counts whether or not the stream exists.
  const address = parseAddress(target.filter.slice(mountPoint.length));
  const withoutPosition = address && [`${mountPoint}$${address.kind}`, address.name, address.filter ?? []].flat();
  const named = (withoutPosition?.join("/") ?? target.filter) as TopicFilter;
  const right: SubscribeRight = {
    client,
    filter: filterText(target),
    qos,
    isWithin: (filter) => coversFilter(patternOf(filter), named),
    reaches: (filter) => {
      const pattern = patternOf(filter);
      if (overlapsFilter(pattern, named)) return true;
      if (address === null) return false;
      return address.filter === null || overlapsFilter(pattern, (mountPoint + address.filter) as TopicFilter);
    },
  };
  // Hooks may clone the event, which is impossible with enumerable functions.
  return Object.defineProperties(right, { isWithin: { enumerable: false }, reaches: { enumerable: false } });
}

function patternOf(filter: string): TopicPattern {
  if (!isTopicFilter(filter)) throw new TypeError(`not a topic filter: ${filter}`.slice(0, 200));
  const levels = filter.split("/").filter((level) => level !== "#");
  return {
    levels: levels.map((level) => (level === "+" ? null : level)),
    open: filter.endsWith("#"),
    dollarToo: false,
  };
}
