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
export { DeviceCheck } from "./device-check.ts";
export { crlFileIn, currentCrl, updateCrl } from "./device-crl.ts";
export {
  type DeviceRecord,
  DeviceRecords,
  deviceRenewalDays,
  recordIssued,
  type Revocation,
  type RevocationResult,
} from "./device-records.ts";
export { LocalRenewal } from "./local-renewal.ts";
export { currentServerFolder, serverFiles, serverNamesOf } from "./server-folder.ts";
export { loadSigning } from "./load-signing.ts";
export type { IssuedCertificate, ServerRenewal } from "./signing.ts";
