// The CRL of the device CA, for proxies that terminate TLS. The broker's own listeners read the list `revoked`.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { AkasaError, finishNow, readTextFile, replaceFile } from "../../foundation/base/mod.ts";
import { decodeRevocationList } from "../listener/mod.ts";
import { type Authority, authorityFiles, readAuthority } from "./authority-folder.ts";
import { DeviceRecords } from "./device-records.ts";
import { loadSigning } from "./load-signing.ts";

/** Returns the path of the CRL in the folder of the device CA. */
export function crlFileIn(folder: string): string {
  return join(folder, "crl.pem");
}

/**
 * Returns the CRL as PEM. Signs and saves a new CRL if the file does not match the revocations.
 * @param now milliseconds since 1970
 * @param authority the CA, if its key is not in the folder
 * @throws AkasaError the errors of files
 */
export async function currentCrl(folder: string, now: number, authority?: Authority): Promise<string> {
  const revoked = new DeviceRecords(folder, now).revokedSerials();
  const path = crlFileIn(folder);
  const saved = existsSync(path) ? readTextFile(path, { bytesMax: 256 * 1024 * 1024 }) : "";
  const listed = serialsIn(saved);
  if (listed?.size === revoked.size && [...listed].every((serial) => revoked.has(serial))) return saved;
  const { signCrl } = await loadSigning();
  const pem = signCrl(authority ?? readAuthority(folder), revoked, now);
  replaceFile({ path, content: Buffer.from(pem), expected: null });
  return pem;
}

/** Updates the CRL, unless the folder has neither a CRL nor a key. Returns why the CRL is outdated, or null. */
export async function updateCrl(folder: string, now: number): Promise<string | null> {
  try {
    if (existsSync(crlFileIn(folder)) || existsSync(authorityFiles(folder).keyFile)) await currentCrl(folder, now);
    return null;
  } catch (error) {
    if (error instanceof AkasaError) return error.message;
    throw error;
  }
}

function serialsIn(pem: string): ReadonlySet<string> | null {
  try {
    return finishNow(decodeRevocationList(pem)).serials;
  } catch {
    // A missing or damaged file is replaced.
    return null;
  }
}
