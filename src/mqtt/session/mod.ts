/** Client sessions, online or offline (QoS state, queue, will, expiry), and message delivery to them. */
export { takePuback, takePubcomp, takePubrec } from "./queue/acknowledgements.ts";
export { type ClaimingClient, type ClaimOutcome, type PacedMessage, type SessionClaims } from "./lifecycle/claims.ts";
export { DelayedMessages, type DelayGuard } from "./delivery/delayed-messages.ts";
export { type Appender, Dispatcher, PublishOutcome } from "./delivery/dispatcher.ts";
export {
  countDiscarded,
  type Discard,
  type DiscardCause,
  discardCauses,
  discardOf,
  noteDiscarded,
  noteLost,
  revokedWill,
} from "./delivery/discards.ts";
export { dropMessage, type DropReports, dropUnhandled, dropUnread } from "./delivery/drop-message.ts";
export { burst as queueBurst } from "./limits/queue-admission.ts";
export type { RemoteShards, GroupProgress } from "./delivery/remote-shards.ts";
export { admitted } from "./delivery/hooked-delivery.ts";
export { LocalClient, type LocalClientOptions } from "./local/local-client.ts";
export type { BacklogPeers, BacklogStatus } from "./groups/backlog-exchange.ts";
export { isBacklogId, queueKinds } from "./groups/backlog-queue.ts";
export { isReservedClientId, LocalSession, placementsClientId } from "./local/local-session.ts";
export { LocalSubscriber } from "./local/local-subscriber.ts";
export { saveSession, saveSubscription } from "./lifecycle/move-session.ts";
export type { MessageTap } from "./delivery/message-tap.ts";
export { type Arrival, newestValueKey } from "./queue/newest-values.ts";
export { OutState } from "./queue/outbox.ts";
export {
  type ClientWriter,
  type OutputUsage,
  PublishFlag,
  type Qos0Admission,
  SendResult,
  type Successor,
} from "./delivery/client-writer.ts";
export { DurabilityLevels, type DurabilityRule } from "./stored/durability-levels.ts";
export type { Receiver } from "./delivery/receiver.ts";
export { SessionRegistry } from "./lifecycle/registry.ts";
export { Session } from "./session.ts";
export { type OldOrNewShard, SessionRestorer } from "./lifecycle/session-restorer.ts";
export type {
  SavedMessage,
  SavedSubscription,
  SavedDeliveryOptions,
  SessionState,
  StoredPart,
} from "./session-state.ts";
export {
  bufferedBytesMax,
  bufferedMessagesMax,
  neverExpires,
  type QueueLimits,
  type SessionSettings,
} from "./settings.ts";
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
export type { DueWill, WillPeers } from "./wills/will-peers.ts";
export {
  isAtFlowQuota,
  quotasOf,
  type Tenant,
  type TenantGauge,
  tenantGauges,
  type TenantQuotas,
  type TenantSettings,
} from "./limits/tenants.ts";
export { type ArmedWill, bytesOf as willBytesOf } from "./wills/will.ts";
export type { RemovedUserCheck, WillCheck } from "./wills/will-publisher.ts";
export {
  recordHandoff,
  recordConnected,
  recordLeave,
  recordOpen,
  willGraceMilliseconds,
} from "./lifecycle/session-records.ts";
export { isKept, isReservation } from "./groups/reservation.ts";
export { releaseSession, sessionUser } from "./lifecycle/session-user.ts";
export { AckTracker } from "./queue/ack-tracker.ts";
export { hypotheticalPublication, type RefusalCause } from "./limits/publish-verdicts.ts";
export type { UnstoredPeers } from "./limits/store-admission.ts";
export type { UnstoredDelivery } from "./delivery/unstored-delivery.ts";
export type { ShardServices } from "./session-context.ts";
export { exceededLimit } from "./limits/queue-admission.ts";
export { putInOrder } from "./wills/will-queueing.ts";
export type { DeniedFilter, OpenRequest } from "./lifecycle/open-request.ts";
export type { StoredName } from "./queue/outbox.ts";
export { joinLosses, type Loss, type LossCause, type LossListener, lossProblems } from "./delivery/losses.ts";
export { accessLossOf } from "./delivery/refused-subscriptions.ts";
export type { ReplayPosition } from "./lifecycle/replay-position.ts";
export { RestoreRoom } from "./lifecycle/restore-room.ts";
export { isMadeByBroker, originsOf } from "./subscription-origins.ts";
