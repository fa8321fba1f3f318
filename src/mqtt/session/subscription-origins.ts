// A client needs no right to the subscriptions that `afterConnect` hooks have made for its login. Their filters are
// part of the session's last connection, which the store, handoffs and exports carry. A release that does not know
// them omits them when the client connects, so a record without them means that the origins are unknown.
import { type FilterTarget, filterText } from "../../foundation/protocol/mod.ts";
import { decodeLastConnection, type SubscriptionOrigin } from "../../storage/store/mod.ts";
import { localFilterOf, type Subscription } from "../router/mod.ts";

/** By {@link localFilterOf}: the subscriptions that a hook has made, or may have made. */
export type SubscriptionOrigins = ReadonlyMap<string, SubscriptionOrigin>;

/** The parts of a session that tell the origins of its subscriptions. */
export interface WithOrigins {
  readonly writer: { readonly origins?: SubscriptionOrigins | null } | null;
  readonly lastConnection: string;
  readonly subscriptions: Iterable<Subscription>;
  readonly context: { readonly hooks: { readonly afterConnect: object | null } };
}

const none: SubscriptionOrigins = new Map();

/** Returns the subscriptions that are not the client's own. An entry may outlast its subscription. */
export function originsOf({ writer, lastConnection, subscriptions, context }: WithOrigins): SubscriptionOrigins {
  if (writer !== null) return writer.origins ?? none;
  const { origins } = decodeLastConnection(lastConnection);
  if (origins !== undefined) return origins.length === 0 ? none : new Map(origins);
  // Without such a hook, no subscription is made for a login.
  if (context.hooks.afterConnect === null) return none;
  return new Map(Array.from(subscriptions, (subscription) => [localFilterOf(subscription), "unknown"]));
}

/** True if an operator, a program or an `afterConnect` hook has made the subscription, and not its client. */
export function isMadeByBroker(
  { target, isAssigned }: { readonly target: FilterTarget; readonly isAssigned: boolean },
  origins: SubscriptionOrigins,
): boolean {
  return isAssigned || origins.get(filterText(target)) === "login";
}
