// Keeps a connection's `SubscriptionOrigins` up to date, in memory and in the store.
import { decodeLastConnection, encodeLastConnection } from "../../../storage/store/mod.ts";
import { localFilterOf, type Subscription } from "../../router/mod.ts";
import { originsOf, recordConnected, type Session } from "../../session/mod.ts";
import type { Connection } from "../connection.ts";
import { describeConnection } from "../connection-record.ts";

/** Call before a connection resumes the session. Another user does not inherit the subscriptions of a login. */
export function inheritOrigins(connection: Connection, session: Session | null): void {
  const origins = session === null ? null : originsOf(session);
  if (session === null || origins === null || origins.size === 0) return;
  const { userName } = session.writer?.identity ?? decodeLastConnection(session.lastConnection);
  for (const subscription of session.subscriptions) {
    const key = localFilterOf(subscription);
    const origin = origins.get(key);
    if (origin === "unknown" || (origin === "login" && userName === connection.identity.userName))
      (connection.origins ??= new Map()).set(key, origin);
  }
}

/**
 * Notes who has made a subscription.
 * @param kind `repeated` if it was made without a hook, and has existed. A subscription of the login then stays so.
 */
export function noteOrigin(
  connection: Connection,
  subscription: Subscription,
  kind: "login" | "new" | "repeated",
): void {
  if (connection.origins === null && kind !== "login") return;
  const origins = (connection.origins ??= new Map());
  const key = localFilterOf(subscription);
  const known = origins.get(key);
  if (known === "login" ? kind !== "new" : known === undefined && kind !== "login") return;
  if (kind === "login") origins.set(key, "login");
  else origins.delete(key);
  recordLater(connection);
}

/** Call once the hooks have made all subscriptions of a new session. The other subscriptions are the client's own. */
export function settleOrigins(connection: Connection): void {
  for (const [key, origin] of connection.origins ?? []) {
    if (origin !== "unknown") continue;
    connection.origins?.delete(key);
    recordLater(connection);
  }
}

/** One record covers all subscriptions of a turn. */
function recordLater(connection: Connection): void {
  const { session, context } = connection;
  if (session?.persistent !== true || context.unrecordedOrigins.has(connection)) return;
  context.unrecordedOrigins.add(connection);
  context.dependencies.loop.workLater(() => {
    context.unrecordedOrigins.delete(connection);
    // The end of the connection has recorded them otherwise.
    if (session.writer === connection) recordConnected(session, encodeLastConnection(describeConnection(connection)));
    return true;
  });
}
