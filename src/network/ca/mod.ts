/** The broker's own CAs. They sign the server certificates, device certificates, and the certificates of nodes. */
export {
  type Authority,
  authorityFiles,
  type CertificatePaths,
  type KeyType,
  keyTypes,
  readAuthority,
  readCertificateFile,
  readKeyFile,
} from "./authority-folder.ts";
export { crlFileIn, currentCrl, updateCrl } from "./device-crl.ts";
export {
  type DeviceRecord,
  DeviceRecords,
  type Holder,
  type IssuedEntry,
  recordIssued,
  type Revocation,
  type RevocationResult,
} from "./device-records.ts";
export { ClusterNames, type NameChanges, withNameChanges } from "./cluster-names.ts";
export { createClusterAuthority } from "./cluster-authority.ts";
export { issueNodeCertificate } from "./node-certificate.ts";
export { LocalRenewal } from "./local-renewal.ts";
export { currentServerFolder, localServerOf, checkServerNames, serverFiles, serverNamesOf } from "./server-folder.ts";
export { loadSigning } from "./load-signing.ts";
export type { IssuedCertificate, ServerRenewal } from "./signing.ts";
export { certificateInUse, deviceRenewalDays, isDue, longestLived } from "./device-expiry.ts";
export { DeviceTenants } from "./device-tenants.ts";
export { defaultDeviceDays, keyOfTemplate, keyTypeOf, type RenewalTemplate, templateOf } from "./renewal-template.ts";
