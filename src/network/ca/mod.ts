/** The broker's own CAs. One signs and renews the server certificates, and another signs device certificates. */
export {
  type Authority,
  authorityFiles,
  type CertificatePaths,
  type KeyType,
  keyTypes,
  readAuthority,
  readCertificateFile,
} from "./authority-folder.ts";
export { type DeviceRecord, deviceRecordsOf, recordIssued, recordRevoked } from "./device-records.ts";
export { LocalRenewal } from "./local-renewal.ts";
export { currentServerFolder, serverFiles, serverNamesOf } from "./server-folder.ts";
export { loadSigning } from "./load-signing.ts";
export type { ServerRenewal } from "./signing.ts";
