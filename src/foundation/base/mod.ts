/** The lowest layer: assertions, time, randomness, logging, errors, timers and peers. Imports no other layer. */
export { assert, AssertionError } from "./assert.ts";
export { BackgroundWork } from "./background-work.ts";
export { addChild, type Branch, isLeaf, removeChild } from "./branch.ts";
export { cannotListen } from "./cannot-listen.ts";
export { coalesced } from "./coalesced.ts";
export { copyBytes, equalsRange, writeShortText } from "./copy-bytes.ts";
export { csvLine } from "./csv-line.ts";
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
} from "./clock.ts";
export { ExactNumber, isObject, mayHaveExactNumbers, parseJson, stringifyJson } from "./exact-json.ts";
export { safeText } from "./safe-text.ts";
export { importPlugin, importUncached } from "./import-uncached.ts";
export type { ImportedCode } from "./module-graph.ts";
export { HashedNumbers } from "./hashed-numbers.ts";
export { Lease } from "./lease.ts";
export { LineTable } from "./line-table.ts";
export { compileRe2, compileRegExp } from "./linear-regexp.ts";
export { hashOf, type Linked, LinkedTable } from "./linked-table.ts";
export {
  attachedSummary,
  errorDetail,
  errorStack,
  errorSummary,
  errorSummaryWithStack,
  withSummary,
} from "./error-summary.ts";
export { type LogFields, type Logger, plainFields, silentLogger } from "./log.ts";
export type { Loop } from "./loop.ts";
export { LogFeed, type LogLine, shortenedFields, withoutDetails } from "./log-feed.ts";
export { configuredValuesMax, defaultValuesMax, exceedsValues, mayExceedValues, measureJson } from "./json-size.ts";
export { nodeHttp } from "./node-http.ts";
export { heapCost, MemoryLedger, type MemorySample, type MemorySize, MemoryUse } from "./memory-ledger.ts";
export { memoryAvailable, memoryFraction } from "./memory-available.ts";
export { editDistance, isMisspelling, nearest } from "./nearest.ts";
export { networkOf, unmappedAddress } from "./network-of.ts";
export { nextTurn } from "./next-turn.ts";
export { ownText } from "./own-text.ts";
export { packageVersion, wireFormat } from "./package-version.ts";
export { nameInPath, nameInProxiedPath, nameOfPart } from "./path-name.ts";
export { type Peer, type UpgradeRequest, type PeerCertificate, type PeerTls, hostOf, peerText } from "./peer.ts";
export { fileSignature, fileSignatureSync, pollFiles } from "./poll-files.ts";
export { type Random, SeededRandom, randomToken, unpredictableRandom } from "./random.ts";
export {
  type CheckedFile,
  checkOnly,
  contentBefore,
  contentOf,
  type FileWriter,
  replaceChecked,
  stateFolderOf,
} from "./replace-checked.ts";
export {
  previousOf,
  replaceFile,
  replaceFileAsync,
  signatureFileOf,
  targetOf,
  withCompanions,
} from "./replace-file.ts";
export { RecentMaximum } from "./recent-maximum.ts";
export { decodeLossless, encodeLossless, warnOfInvalidLines } from "./invalid-bytes.ts";
export { Redactor, withoutUrlCredentials } from "./redact.ts";
export { isIntendedDrop } from "./intended-drop.ts";
export { isError } from "./is-error.ts";
export { runImmediately } from "./real-timers.ts";
export { runtimeName } from "./runtime.ts";
export { readShared, type SharedText, updateShared } from "./shared-text.ts";
export { Semaphore } from "./semaphore.ts";
export { freeBuffer, SpareBuffers } from "./spare-buffers.ts";
export { finishInSlices, finishNow, type Steps } from "./steps.ts";
export { StripedMap, type StripedPage } from "./striped-map.ts";
export { isTenantName, tenantNamePattern, tenantNameRule } from "./tenant-name.ts";
export { syncDirectory, syncDirectorySync } from "./sync-directory.ts";
export { isSystemEntry, withoutSystemEntries } from "./system-entries.ts";
export { systemCode, systemReason } from "./system-reason.ts";
export { parseQuantity, quantityHint, quantityPattern, type QuantityUnit, unitInName } from "./quantity.ts";
export { asErrorOutput, isJournal, syslogSeverities, withPriority } from "./systemd-journal.ts";
export {
  decodeText,
  encodingOf,
  lenientLinesOf,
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
} from "./text-file.ts";
export { TimerWheel, type WheelEntry } from "./timer-wheel.ts";
export { formatDuration, formatRate, formatSize } from "./units.ts";
export { noUsersLine, TruncationGuard } from "./truncation.ts";
export { type Fault, FaultLogger } from "./faults.ts";
export { WatchedFile, type WatchedFileDependencies } from "./watched-file.ts";
export { AkasaError, type AkasaErrorCode } from "./akasa-error.ts";
export { afterDeadline, DeadlineGuard } from "./standstill.ts";
export { type ClaimedNames, type Denial, Denials } from "./denials.ts";
export { type ExplainProtocol, type WireProtocol, wireProtocolOf } from "./wire-protocol.ts";
export { writeFailure } from "./write-failure.ts";
export { guardCallback, guardClock, isPromise } from "./user-code.ts";
export { shellWord } from "./shell-word.ts";
