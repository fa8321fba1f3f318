/** State that outlives a connection or a restart: publications, retained messages and the durable journal. */
export { EventLog, durableHandle } from "./events/event-log.ts";
export { LastTopic, messageBytesMax, readMessage, writeMessage } from "./events/message-bytes.ts";
export { damagedStore } from "./events/damaged-store.ts";
export { isDamage, lostFilterOf } from "./events/damaged.ts";
export { positionEvent } from "./events/position-event.ts";
export { type FlushPolicy, localFlushPolicy } from "./flush-policy.ts";
export { admissionBytes, isDeleteOnly, isFailing, type StoreState, withoutQuorum } from "./admission.ts";
export { type Journal, type JournalStatistics, MemoryJournal } from "./journal.ts";
export { commitDelayMillisecondsMax, replicatedDelayMillisecondsMax } from "./commit-scheduler.ts";
export { freeBytes } from "./engine/folder-disk.ts";
export { MessageSlab } from "./message-slab.ts";
export type { RepairResult } from "./folder/repair-store.ts";
export type { CheckpointHost } from "./engine/checkpoint-host.ts";
export type { LogHole } from "./engine/log-records.ts";
export type { StoreLoss } from "./engine/salvage.ts";
export { KeySpace, spaceName, TimeKey } from "./events/store-keys.ts";
export { StoreView } from "./folder/store-view.ts";
export type { ViewReader, ViewVisitor } from "./folder/view-reader.ts";
export { checkpointFile } from "./engine/checkpoint-database.ts";
export type { DamagePolicy } from "./engine/checkpoint-host.ts";
export type { CheckpointLosses } from "./folder/repair-checkpoint.ts";
export { checkReadable, openSqlite } from "./engine/sqlite.ts";
export type { JournalDatabase } from "./writer/journal-database.ts";
export {
  checkDataFolder,
  corruptFolder,
  entriesWithoutStore,
  formatFile,
  isDataFolder,
  prepareDataFolder,
  storeFolder,
} from "./folder/data-folder.ts";
export { DiskStore, type DiskStoreOptions } from "./folder/disk-store.ts";
export { holdsStore, markCorrupt, openReplica, StoreReplacement } from "./folder/replica-folder.ts";
export { CorruptSnapshot, endsSnapshot, verifiedEntries } from "./writer/snapshot-entries.ts";
export { LocalJournal } from "./writer/local-journal.ts";
export type { QueuedMessage } from "./writer/read-all-queues.ts";
export { type EntryVisitor, type LastNumbers, type LogPosition, noEntries, type PageRead } from "./writer/restore.ts";
export {
  noListener,
  type StoreEntries,
  type StoreListener,
  StoreWriter,
  type TurnEvents,
} from "./writer/store-writer.ts";
export type { CommittedChange, RetainedListener } from "./ports/retained-follower.ts";
export type { SharedJournal } from "./ports/shared-journal.ts";
export type { SessionDirectory } from "./writer/session-directory.ts";
export { withoutHeldBodies } from "./events/repeated-bodies.ts";
export { inboxBodyBytes, withInboxBodies } from "./writer/inbox-bodies.ts";
export type { FromStore, SessionOwner, StorePort, ToStore } from "./ports/store-message.ts";
export type { SharedStore } from "./ports/shared-store.ts";
export type { SharedWriter } from "./ports/shared-writer.ts";
export type { StoreServer } from "./ports/store-server.ts";
export { errorOf, type PlainError, plainError, ThreadPort } from "./ports/thread-port.ts";
export {
  type QueueRequest,
  assignedBit,
  type ReplayMark,
  replayMarkOf,
  replayRecordPrefix,
  withoutMarks,
  withReplayMark,
  sequenceGap,
  type SessionMark,
  type StoredDelayed,
  type StoredMessage,
  type StoredQueue,
  type StoreVisitor,
  type ForwardedMessage,
} from "./stored-message.ts";
export { type LateDowntime, StoreTime } from "./store-time.ts";
export { type HeldMessage, isPublishedBy } from "./held-message.ts";
export { StoredPage } from "./stored-page.ts";
export {
  type KeptMessage,
  LivePublication,
  messageMemoryBytes,
  Publication,
  type PublicationTopic,
} from "./publication.ts";
export { type RetainedCursor, topicPrecedes } from "./retained-tree.ts";
export {
  type RetainedTopic,
  type RetainedLimits,
  type RetainedPage,
  RetainedStore,
  type TenantLock,
} from "./retained.ts";
export { EventType, formatVersion, ForwardedContentKind, messageLayout } from "./events/event-type.ts";
export { eventEnd } from "./events/stored-event.ts";
export { asBuffer } from "./engine/entries.ts";
export { joinBytes, type PackedValues, packValues } from "./packed-values.ts";
export { decodeAuthor, decodeSender, encodeAuthor, encodeSender } from "./message-author.ts";
export {
  decodeLastConnection,
  type DisconnectCause,
  disconnectCauses,
  encodeLastConnection,
  type LastConnection,
  type SubscriptionOrigin,
  lostConnection,
  lostUser,
  unknownConnection,
} from "./last-connection.ts";
export type {
  Destination,
  DestinationDefinition,
  DestinationStatus,
  QueueDefinition,
  QueueStatus,
  SlotWorkers,
  QueueTotals,
  GroupIdentity,
  StreamCursor,
  StreamDefinition,
  QueueNotice,
  StreamLimits,
} from "./streams/destination.ts";
export type { DeliveryFailure, Release, StreamCommand } from "./streams/stream-command.ts";
export type {
  AvailableMessage,
  FailingMessage,
  QueueDeadLetter,
  QueuePage,
  ReadStreams,
  StreamChanges,
  StreamExtent,
  StreamPage,
  StreamPosition,
  StreamRequest,
  StreamResponse,
} from "./streams/stream-request.ts";
export { type ClockStep, clockStepsMax, timestampAt } from "./clock-steps.ts";
export {
  filterOfRecord,
  isFlowSession,
  localSubscriptionOptions,
  recordBytesMax,
  recordKinds,
  recordOfFilter,
  type StateRecord,
} from "./events/state-record.ts";
export {
  firstFlowNumber,
  skipFlowNumbers,
  skipFlowNumbersIfCopied,
  withSkippedNumbers,
} from "./folder/flow-numbers.ts";
export {
  isSharedJournal,
  loadCheckpointRepair,
  loadLogRepair,
  loadRepair,
  loadSalvage,
  loadSessionDirectory,
  loadSharedJournal,
  loadStoreServer,
} from "./on-demand.ts";
