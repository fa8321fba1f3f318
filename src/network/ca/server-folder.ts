// The folder with the server CA and its two certificates. The ECDSA certificate is the only record of the names.

import type { X509Certificate } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { AkasaError, systemReason } from "../../foundation/base/mod.ts";
import { managedFolder } from "../../foundation/config/mod.ts";
import {
  authorityFiles,
  type CertificatePaths,
  type KeyType,
  keyTypes,
  readCertificateFile,
} from "./authority-folder.ts";

/** `akasa init` adds a number if the CA of an existing folder has no key. */
const folderName = /^tls(?:-\d+)?$/;
/** Leaves an operator time to fetch an offline key. */
const renewalMilliseconds = 90 * 86_400_000;
const serverNamesMax = 200;

/** Returns the files of a server certificate. */
export function serverFiles(folder: string, type: KeyType): CertificatePaths {
  const base = join(folder, type === "rsa" ? "server-rsa" : "server");
  return { certFile: `${base}.crt`, keyFile: `${base}.key` };
}

/**
 * Returns the folder of the latest `akasa init`, or null.
 * @throws AkasaError `file_unreadable`
 */
export function currentServerFolder(dataDirectory: string): string | null {
  const parent = join(dataDirectory, managedFolder);
  try {
    const names = readdirSync(parent).filter((name) => folderName.test(name));
    const latest = names.toSorted((one, other) => Number(one.slice(4)) - Number(other.slice(4))).at(-1);
    return latest === undefined ? null : join(parent, latest);
  } catch (cause) {
    if (["ENOENT", "ENOTDIR"].includes((cause as NodeJS.ErrnoException).code ?? "")) return null;
    throw new AkasaError("file_unreadable", `${parent}: cannot be read (${systemReason(cause)})`, { cause });
  }
}

/** Returns the folder of a listener's certificate if `akasa init` has created that folder, or else null. */
export function serverFolderOf(certFile: string, dataDirectory: string): string | null {
  const folder = dirname(resolve(certFile));
  return dirname(folder) === resolve(dataDirectory, managedFolder) && folderName.test(basename(folder)) ? folder : null;
}

/**
 * Returns the host names and addresses of the server certificate; none if the certificate is lost.
 * @throws AkasaError `usage` if an operator has replaced the certificate; `file_unreadable`, `file_malformed`
 */
export function serverNamesOf(folder: string): string[] {
  const { certFile } = serverFiles(folder, "ecdsa");
  if (!existsSync(certFile)) return [];
  const certificate = ownCertificate(folder, "ecdsa");
  if (certificate === null) throw new AkasaError("usage", `${certFile} is from another CA; move it away first`);
  // Each address is a DNS name too.
  return Array.from(certificate.subjectAltName?.matchAll(/DNS:([^,]+)/g) ?? [], ([, name = ""]) => name);
}

/** @throws AkasaError `usage` unless a server certificate can have that many names */
export function checkServerNames({ length }: readonly string[]): void {
  if (length === 0 || length > serverNamesMax)
    throw new AkasaError("usage", `expected 1 to ${serverNamesMax} names in the certificate, got ${length}`);
}

/**
 * Returns the files of the server certificates, and their names, beginning with the common name. Both lists are empty
 * unless the local CA has signed the certificates.
 * @throws AkasaError `file_unreadable`, `file_malformed`
 */
export function localServerOf(dataDirectory: string): Record<"names" | "files", readonly string[]> {
  const folder = currentServerFolder(dataDirectory);
  const subject = folder === null ? undefined : ownCertificate(folder, "ecdsa")?.subject;
  if (folder === null || subject === undefined) return { names: [], files: [] };
  const names = serverNamesOf(folder);
  return {
    names: [...new Set([...names.filter((name) => subject === `CN=${name}`), ...names])],
    files: keyTypes.map((type) => serverFiles(folder, type)).flatMap(({ certFile, keyFile }) => [certFile, keyFile]),
  };
}

/**
 * True if a certificate expires soon, was signed with a clock that was ahead, or has missed a change of the names.
 * @param now milliseconds since 1970
 * @throws AkasaError `file_unreadable`, `file_malformed`
 */
export function isRenewalDue(folder: string, now: number): boolean {
  const [first, second] = [ownCertificate(folder, "ecdsa"), ownCertificate(folder, "rsa")];
  if (first === null) return false;
  const ca = readCertificateFile(authorityFiles(folder).certFile);
  // A machine without a battery starts in 1970.
  if (now < ca.validFromDate.getTime() || now > ca.validToDate.getTime()) return false;
  return [first, second ?? first].some(
    ({ validFromDate: from, validToDate: to, subjectAltName }) =>
      (to.getTime() - now < renewalMilliseconds && to < ca.validToDate) ||
      from.getTime() > now ||
      subjectAltName !== first.subjectAltName,
  );
}

function ownCertificate(folder: string, type: KeyType): X509Certificate | null {
  const [{ certFile }, ca] = [serverFiles(folder, type), authorityFiles(folder)];
  if (!existsSync(certFile) || !existsSync(ca.certFile)) return null;
  const certificate = readCertificateFile(certFile);
  return certificate.verify(readCertificateFile(ca.certFile).publicKey) ? certificate : null;
}
