/** Inspects, exports and imports the data directory of a stopped broker. */
export { isDataFolder } from "../store/mod.ts";
export type { ArchiveLine } from "./archive-line.ts";
export { emptyIfUnused } from "./empty-if-unused.ts";
export { type ExportReports, exportLines, headLine } from "./export-lines.ts";
export { exportText } from "./export-text.ts";
export { type ImportedCounts, importLines } from "./import-lines.ts";
export { importMosquitto } from "./import-mosquitto.ts";
export { describeMissing, type MissingMessages } from "./missing-messages.ts";
export { type FolderSummary, inspectFolder, type SessionSummary } from "./inspect-folder.ts";
export { viewFolder } from "./open-folder.ts";
export { describeLoss, repairFolder } from "./repair-folder.ts";
