import { destinationNameProblem } from "../../../foundation/config/mod.ts";
import {
  type Address,
  localName,
  parseAddress,
  spansTenants,
  type TopicFilter,
} from "../../../foundation/protocol/mod.ts";

/** Parses a filter of `from` that may name a stream or queue. Returns null for all others, such as `$stream/#`. */
export function streamAddressOf(filter: string): Address | null {
  const address = parseAddress(filter);
  return address !== null && destinationNameProblem(address.name) === null ? address : null;
}

/** Returns the filter for the topics that a filter of `from` selects. A stream's messages keep their topics. */
export function topicFilterOf(filter: string): string {
  const address = streamAddressOf(filter);
  return address?.kind === "stream" ? (address.filter ?? "#") : filter;
}

/** True for a subscription of a flow's session that may have a cursor, which is deleted with the subscription. */
export function mayHaveCursor(subscription: TopicFilter): boolean {
  return !spansTenants(subscription) && streamAddressOf(localName(subscription))?.kind === "stream";
}
