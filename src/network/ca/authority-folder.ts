// A CA on disk: `ca.crt` and, unless the key is kept offline, `ca.key`.

import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { AkasaError, readPemFile } from "../../foundation/base/mod.ts";

/** ECDSA with P-256, and RSA with 2048 bits, which is the limit of some devices. */
export const keyTypes = ["ecdsa", "rsa"] as const;

/** One of {@link keyTypes}. */
export type KeyType = (typeof keyTypes)[number];

/** A CA that can sign. */
export interface Authority {
  readonly certificate: X509Certificate;
  readonly key: KeyObject;
}

/** The paths of a certificate and its key. */
export interface CertificatePaths {
  readonly certFile: string;
  readonly keyFile: string;
}

/** Returns the files of the CA in a folder. */
export function authorityFiles(folder: string): CertificatePaths {
  return { certFile: join(folder, "ca.crt"), keyFile: join(folder, "ca.key") };
}

/**
 * Reads a CA with its key.
 * @param offlineKeyFile replaces the key in the folder
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`
 */
export function readAuthority(folder: string, offlineKeyFile?: string): Authority {
  const { certFile, keyFile } = authorityFiles(folder);
  const certificate = readCertificateFile(certFile);
  if (offlineKeyFile === undefined && !existsSync(keyFile)) {
    const advice = "pass an offline key to akasa ca with --ca-key; without the key, only a new CA can sign";
    throw new AkasaError("file_missing", `${keyFile} does not exist: ${advice}`);
  }
  const key = readKeyFile(offlineKeyFile ?? keyFile);
  if (!certificate.checkPrivateKey(key))
    throw new AkasaError("file_malformed", `${offlineKeyFile ?? keyFile} is not the key of ${certFile}`);
  return { certificate, key };
}

/** @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed` */
export function readCertificateFile(file: string): X509Certificate {
  return parseFile(file, "a certificate", (pem) => new X509Certificate(pem));
}

/** @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed` */
export function readKeyFile(file: string): KeyObject {
  return parseFile(file, "a private key without a passphrase", createPrivateKey);
}

function parseFile<Value>(file: string, expected: string, parse: (pem: string) => Value): Value {
  const pem = readPemFile(file);
  try {
    return parse(pem);
  } catch (cause) {
    throw new AkasaError("file_malformed", `${file}: expected ${expected}, as PEM`, { cause });
  }
}
