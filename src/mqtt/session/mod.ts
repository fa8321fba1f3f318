/** Client sessions, online or offline (QoS state, queue, will, expiry), and message delivery to them. */
export { takePuback, takePubcomp, takePubrec } from "./acknowledgements.ts";
export { type ClaimingClient, type ClaimOutcome, type PacedMessage, type SessionClaims } from "./claims.ts";
export { DelayedMessages, type DelayGuard } from "./delayed-messages.ts";
export { type Appender, Dispatcher, PublishOutcome } from "./dispatcher.ts";
export { dropMessage, type DropReports, dropUnhandled } from "./drop-message.ts";
export { burst as queueBurst } from "./queue-admission.ts";
export type { RemoteShards, GroupProgress } from "./remote-shards.ts";
export { admitted } from "./hooked-delivery.ts";
export { LocalClient, type LocalClientOptions } from "./local-client.ts";
export type { BacklogPeers, BacklogStatus } from "./groups/backlog-exchange.ts";
export { isBacklogId, queueKinds } from "./groups/backlog-queue.ts";
export { isReservedClientId, LocalSession, placementsClientId } from "./local-session.ts";
export { LocalSubscriber } from "./local-subscriber.ts";
export { saveSession, saveSubscription } from "./move-session.ts";
export type { MessageTap } from "./message-tap.ts";
export type { Arrival } from "./newest-values.ts";
export { OutState } from "./outbox.ts";
export { type ClientWriter, PublishFlag, type Qos0Admission, SendResult, type Successor } from "./client-writer.ts";
export { DurabilityLevels, type DurabilityRule } from "./durability-levels.ts";
export type { Receiver } from "./receiver.ts";
export { SessionRegistry } from "./registry.ts";
export { Session } from "./session.ts";
export { type OldOrNewShard, SessionRestorer } from "./session-restorer.ts";
export type {
  SavedMessage,
  SavedSubscription,
  SavedDeliveryOptions,
  SessionState,
  StoredPart,
} from "./session-state.ts";
export { neverExpires, type SessionSettings } from "./settings.ts";
export {
  DeniedAction,
  deniedActionNames,
  DropReason,
  dropReasonNames,
  Limit,
  limitNames,
  Statistics,
} from "./statistics.ts";
export { hasSubscription, reservationFor, subscribeSession, takeSubscriptionLoss } from "./subscribe-session.ts";
export { SubscriptionSet } from "./subscription-set.ts";
export type { DueWill, WillPeers } from "./will-peers.ts";
export {
  isAtFlowQuota,
  quotasOf,
  type Tenant,
  type TenantGauge,
  tenantGauges,
  type TenantQuotas,
  type TenantSettings,
} from "./tenants.ts";
export { type ArmedWill, bytesOf as willBytesOf } from "./will.ts";
export type { RemovedUserCheck, WillCheck } from "./will-publisher.ts";
export { recordHandoff, recordLeave, recordOpen, willGraceMilliseconds } from "./session-records.ts";
export { releaseSession, sessionUser } from "./session-user.ts";
export { AckTracker } from "./ack-tracker.ts";
export type { UnstoredPeers } from "./store-admission.ts";
export type { UnstoredDelivery } from "./unstored-delivery.ts";
export type { ShardServices } from "./session-context.ts";
