/** Client connections: handshake, Keep Alive, topic aliases, limits and protocol error handling. */
export { AccessRechecks, type RecheckSettings } from "./access-rechecks.ts";
export { closeBannedClients, forEachConnection } from "./admit.ts";
export { checkClientId, checkListenerRules } from "./negotiate.ts";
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
export { announcedOf, type ClientLimits } from "./client-limits.ts";
export { closeConnection } from "./close.ts";
export { reserveConnectBytes } from "./connect-memory.ts";
export { topicLimit } from "./read-publish.ts";
export type { ConnectionSettings } from "./settings.ts";
export { fitsLimits, limitFor } from "./subscribe.ts";
export { resolveTenant } from "./join-tenant.ts";
export { describeConnection, disconnectCauseOf } from "./connection-record.ts";
export { refusalKeyOf, type RefusedClient, shortened } from "./refused-clients.ts";
export type { Takeover } from "./takeovers.ts";
export type { Consumers, PreparedFilter, PreparedStart, StreamSubscriptions } from "./stream-subscriptions.ts";
export { closeLockedTenants, tenantLockOf } from "./locked-tenants.ts";
export { ConnectionOrder, type LeftoverReport } from "./connection-order.ts";
export type { LoginHistory, LoginQuery, LoginTimes } from "./login-history.ts";
