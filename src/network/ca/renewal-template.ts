import { createPublicKey, type KeyObject, type X509Certificate } from "node:crypto";
import type { KeyType } from "./authority-folder.ts";

/** The lifetime of the first certificate of a device. */
export const defaultDeviceDays = 3650;

/** What the renewal of a device certificate keeps. */
export interface RenewalTemplate {
  /** SubjectPublicKeyInfo in Base64. */
  readonly publicKey: string;
  readonly days: number;
}

/** Reads the template from a certificate, whose validity begins one day before it was issued. */
export function templateOf({ publicKey, validFromDate, validToDate }: X509Certificate): RenewalTemplate {
  return {
    publicKey: publicKey.export({ type: "spki", format: "der" }).toString("base64"),
    days: Math.max(1, Math.round((validToDate.getTime() - validFromDate.getTime()) / 86_400_000) - 1),
  };
}

/** Returns the key to certify again. */
export function keyOfTemplate({ publicKey }: RenewalTemplate): KeyObject {
  return createPublicKey({ key: Buffer.from(publicKey, "base64"), format: "der", type: "spki" });
}

/** Returns the type for a new key of the same device. */
export function keyTypeOf(template: RenewalTemplate | null): KeyType {
  return template !== null && keyOfTemplate(template).asymmetricKeyType === "rsa" ? "rsa" : "ecdsa";
}
