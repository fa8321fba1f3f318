/** Client connections: handshake, Keep Alive, topic aliases, limits and protocol error handling. */
export { AccessRechecks, type RecheckSettings } from "./access/access-rechecks.ts";
export { closeBannedClients, forEachConnection } from "./handshake/admit.ts";
export { checkClientId, checkListenerRules } from "./handshake/negotiate.ts";
export {
  disconnectClient,
  mayPublish,
  publisherOf,
  type ClientStatus,
  clientStatusOf,
  subscribeClient,
  unsubscribeClient,
} from "./client-actions.ts";
export { Connection } from "./connection.ts";
export { type ClientEvents, ConnectionContext, type ConnectionDependencies, type ConnectionEnd } from "./context.ts";
export type { ClientIdRules, ListenerContext } from "./listener-context.ts";
export { announcedOf, type ClientLimits } from "./limits/client-limits.ts";
export { closeConnection } from "./close.ts";
export { reserveConnectBytes } from "./handshake/connect-memory.ts";
export { topicLimit } from "./publish/read-publish.ts";
export type { ConnectionSettings } from "./settings.ts";
export { fitsLimits, limitFor } from "./subscribe/subscribe.ts";
export { resolveTenant } from "./tenants/join-tenant.ts";
export { describeConnection, disconnectCauseOf } from "./connection-record.ts";
export { refusalKeyOf, type RefusedClient, shortened } from "./handshake/refused-clients.ts";
export type { Takeover } from "./handshake/takeovers.ts";
export type {
  Consumers,
  PreparedFilter,
  PreparedStart,
  StreamSubscriptions,
} from "./subscribe/stream-subscriptions.ts";
export { closeLockedTenants, tenantLockOf } from "./tenants/locked-tenants.ts";
export { ConnectionOrder, type LeftoverReport } from "./handshake/connection-order.ts";
export type { LoginHistory, LoginQuery, LoginTimes } from "./handshake/login-history.ts";
export { mayHaveSession } from "./access/session-ownership.ts";
export { principalOf } from "./access/principal.ts";
