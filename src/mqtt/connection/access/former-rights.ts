// A session that has been offline since the start has no permissions. The access rules can still judge its
// subscriptions, unless its next login may bring rights of its own.
import { localName } from "../../../foundation/protocol/mod.ts";
import { allowed, type Permissions } from "../../../security/authentication/mod.ts";
import { decodeLastConnection } from "../../../storage/store/mod.ts";
import type { Session } from "../../session/mod.ts";
import type { ConnectionContext } from "../context.ts";

/** Returns what the rules alone say about the subscriptions of an offline session; null if they may not decide. */
export function formerRightsOf(
  { dependencies: { authorizer, hooks }, listeners, unopenedAuthenticators }: ConnectionContext,
  session: Session,
): Pick<Permissions, "maySubscribe"> | null {
  if (session.online || session.subscriptions.size === 0 || authorizer.hasRules?.() !== true) return null;
  const { userName, groups, listener } = decodeLastConnection(session.lastConnection);
  // The user of such a session is unknown.
  if (listener === null) return null;
  // A shard that has adopted the sessions of a failed node opens no listeners.
  const authenticator = listeners.get(listener)?.authenticator ?? unopenedAuthenticators.get(listener);
  const client = { clientId: localName(session.clientId), tenant: session.tenant?.name, userName, groups, listener };
  const hasOnlyRules =
    authenticator !== undefined &&
    (authenticator.rulesFrom ?? authenticator.sharedAccess ?? hooks.authenticate) === null;
  const rules = hasOnlyRules ? "all" : "forbid";
  return { maySubscribe: (target) => authorizer.formerMaySubscribe?.(client, target, rules) ?? allowed };
}
