/** Inspects, exports and imports the data directory of a stopped broker. */
export { isDataFolder, prepareDataFolder } from "../store/mod.ts";
export {
  type ArchiveLine,
  archiveVersion,
  lineSchemas,
  type QueueEntryLine,
  type SessionLine,
} from "./archive-line.ts";
export { emptyIfUnused } from "./empty-if-unused.ts";
export { type ExportReports, exportLines, headLine } from "./export-lines.ts";
export { exportText } from "./export-text.ts";
export { type ImportedCounts, importLines } from "./import-lines.ts";
export { describeMissing, type MissingMessages } from "./missing-messages.ts";
export { type FolderSummary, inspectFolder, type SessionSummary } from "./inspect-folder.ts";
export { messageFromLine, type MessageLine, propertiesToLine } from "./message-line.ts";
export { checkDataFolder, emptyFolder, makeFolder, viewFolder } from "./open-folder.ts";
export { describeLoss, repairFolder } from "./repair-folder.ts";
export { acknowledgeRepairs, readRepairReports, writeRepairReport } from "./repair-reports.ts";
export { BackupFiles } from "./complete/backup-files.ts";
export { backupEnd, type Manifest } from "./complete/backup-format.ts";
export { BackupReader } from "./complete/backup-reader.ts";
export type { BackupSource } from "./complete/collect-files.ts";
export { RestoreTarget } from "./complete/restore-target.ts";
export { RestoredLayout } from "./complete/restored-layout.ts";
