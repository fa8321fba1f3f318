/** The lowest layer: assertions, time, randomness, logging, errors, timers and peers. Imports no other layer. */
export { assert, AssertionError } from "./errors/assert.ts";
export { BackgroundWork } from "./time/background-work.ts";
export { addChild, type Branch, isLeaf, removeChild } from "./collections/branch.ts";
export { cannotListen } from "./errors/cannot-listen.ts";
export { coalesced } from "./time/coalesced.ts";
export { copyBytes, equalsRange, writeShortText } from "./memory/copy-bytes.ts";
export { csvLine } from "./text/csv-line.ts";
export {
  type Clock,
  type MachineUptime,
  ManualClock,
  pause,
  repeat,
  systemClock,
  timedOut,
  type Timer,
  within,
} from "./time/clock.ts";
export { ExactNumber, isObject, mayHaveExactNumbers, parseJson, stringifyJson } from "./text/exact-json.ts";
export { safeText } from "./text/safe-text.ts";
export { importPlugin, importUncached } from "./import-uncached.ts";
export type { ImportedCode } from "./module-graph.ts";
export { HashedNumbers } from "./collections/hashed-numbers.ts";
export { Lease } from "./time/lease.ts";
export { LineTable } from "./collections/line-table.ts";
export { compileRe2, compileRegExp } from "./text/linear-regexp.ts";
export { hashOf, type Linked, LinkedTable } from "./collections/linked-table.ts";
export {
  attachedSummary,
  errorDetail,
  errorStack,
  errorSummary,
  errorSummaryWithStack,
  withSummary,
} from "./errors/error-summary.ts";
export { type LogFields, type Logger, plainFields, silentLogger } from "./logging/log.ts";
export type { Loop } from "./time/loop.ts";
export { LogFeed, type LogLine, shortenedFields, withoutDetails } from "./logging/log-feed.ts";
export {
  configuredValuesMax,
  defaultValuesMax,
  exceedsValues,
  mayExceedValues,
  measureJson,
} from "./text/json-size.ts";
export { nodeHttp } from "./node-http.ts";
export { heapCost, MemoryLedger, type MemorySample, type MemorySize, MemoryUse } from "./memory/memory-ledger.ts";
export { memoryAvailable, memoryFraction } from "./memory/memory-available.ts";
export { editDistance, isMisspelling, nearest } from "./text/nearest.ts";
export { networkOf, unmappedAddress } from "./network-of.ts";
export { nextTurn } from "./time/next-turn.ts";
export { ownText } from "./text/own-text.ts";
export { packageVersion, wireFormat } from "./package-version.ts";
export { nameInPath, nameInProxiedPath, nameOfPart } from "./files/path-name.ts";
export { type CertificateTenant, tenantNameIn } from "./certificate-tenant.ts";
export { type Peer, type UpgradeRequest, type PeerCertificate, type PeerTls, hostOf, peerText } from "./peer.ts";
export { fileExists, fileSignature, fileSignatureSync, followFiles, namesIn, pollFiles } from "./files/poll-files.ts";
export { type Random, SeededRandom, randomToken, unpredictableRandom } from "./random.ts";
export {
  type CheckedFile,
  checkOnly,
  contentBefore,
  contentOf,
  type FileWriter,
  replaceChecked,
  stateFolderOf,
} from "./files/replace-checked.ts";
export { previousOf, replaceFile, replaceFileAsync, targetOf, withCompanions } from "./files/replace-file.ts";
export { RecentMaximum } from "./collections/recent-maximum.ts";
export { warnOfInvalidLines, withOriginalLines } from "./text/invalid-bytes.ts";
export { Redactor, withoutUrlCredentials } from "./logging/redact.ts";
export { isIntendedDrop } from "./intended-drop.ts";
export { isError } from "./errors/is-error.ts";
export { runImmediately } from "./time/real-timers.ts";
export { RunningWork } from "./time/running-work.ts";
export { runtimeName } from "./runtime.ts";
export { fingerprintOf } from "./text/fingerprint.ts";
export { readShared, type SharedText, updateShared } from "./text/shared-text.ts";
export { Semaphore } from "./time/semaphore.ts";
export { freeBuffer, SpareBuffers } from "./memory/spare-buffers.ts";
export { finishInSlices, finishNow, type Steps } from "./time/steps.ts";
export { keyPrecedes, StripedMap, type StripedPage } from "./collections/striped-map.ts";
export { isTenantName, tenantNamePattern, tenantNameRule } from "./tenant-name.ts";
export { errorOfVersion, type FileFollower, refreshFiles, ShardFiles, shardFiles } from "./files/shard-files.ts";
export {
  type FileAspect,
  type FileConnection,
  type FileKey,
  type FileVersion,
  type FromReader,
  missingFile,
  type ShardFileReport,
  type ToReader,
} from "./files/file-version.ts";
export { syncDirectory, syncDirectorySync } from "./files/sync-directory.ts";
export { isSystemEntry, withoutSystemEntries } from "./files/system-entries.ts";
export { systemCode, systemReason } from "./errors/system-reason.ts";
export { parseQuantity, quantityHint, quantityPattern, type QuantityUnit, unitInName } from "./text/quantity.ts";
export { asErrorOutput, isJournal, syslogSeverities, withPriority } from "./logging/systemd-journal.ts";
export {
  bytesOf,
  decodeText,
  encodingOf,
  encodingProblemOf,
  lenientLinesOf,
  lineAt,
  type LinedText,
  linesOf,
  loadTextBytes,
  loadTextFile,
  malformedLine,
  notUtf8,
  readFileBytes,
  readPemFile,
  readTextFile,
  type TextFileOptions,
  type TextLine,
  undecodable,
  utf8BytesOf,
  withLineFeeds,
} from "./files/text-file.ts";
export { TimerWheel, type WheelEntry } from "./time/timer-wheel.ts";
export { formatDuration, formatRate, formatSize } from "./text/units.ts";
export { noUsersLine, missingEndOf, TruncationGuard } from "./text/truncation.ts";
export { type Fault, FaultLogger } from "./errors/faults.ts";
export { WatchedFile, type WatchedFileDependencies } from "./files/watched-file.ts";
export { AkasaError, type AkasaErrorCode } from "./errors/akasa-error.ts";
export { afterDeadline, DeadlineGuard } from "./time/standstill.ts";
export { type ClaimedNames, type Denial, Denials } from "./logging/denials.ts";
export { type ExplainProtocol, type WireProtocol, wireProtocolOf } from "./wire-protocol.ts";
export { writeFailure } from "./errors/write-failure.ts";
export { guardCallback, guardClock, isPromise } from "./user-code.ts";
export {
  removeUnlessHeld,
  rename,
  renameSync,
  rm,
  rmSync,
  whenReleased,
  whenReleasedSync,
} from "./platform/held-files.ts";
export { makeFolder, makeFolderSync } from "./platform/make-folder.ts";
export { preparePrivateFolder, restrictToOwner } from "./platform/private-folder.ts";
export { isDeviceName, isMistakenPath, requireClusterSupport } from "./platform/windows-limits.ts";
export { runWindowsTool } from "./platform/windows-tool.ts";
export { shellSequence, shellText, shellWord } from "./text/shell-word.ts";
export { LogBudget } from "./logging/log-budget.ts";
export { ownStatisticsFile, readActivity, type ThreadActivity } from "./time/thread-activity.ts";
export { afterIdleTime, runningWrites } from "./time/running-writes.ts";
export { withCurrentKeys } from "./files/stored-keys.ts";
export { crc32c, crcOfWords, crcTables } from "./crc.ts";
export { asciiJson, escapedJson } from "./text/ascii-json.ts";
export { holdProcess, keepProcessAlive } from "./time/hold-process.ts";
export { withoutWarnings } from "./platform/without-warnings.ts";
