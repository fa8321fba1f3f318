/** Reads the CA certificates of a `capath` directory as OpenSSL does. */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

import { readPemFile, AkasaError, withoutSystemEntries } from "../../../foundation/base/mod.ts";

/** Concatenates the certificates of a `capath` directory and of additional files in PEM format. */
export function joinAuthorities(
  folder: string | undefined,
  files: readonly string[],
): { readonly ok: true; readonly pem: string } | { readonly ok: false; readonly error: string } {
  try {
    const certificates = [...(folder === undefined ? [] : hashedFiles(folder)), ...files].flatMap(certificatesOf);
    if (certificates.length === 0) return { ok: false, error: "no CA certificates were found" };
    return { ok: true, pem: [...new Set(certificates)].join("") };
  } catch (error) {
    if (error instanceof AkasaError) return { ok: false, error: error.message };
    throw error;
  }
}

/** True if a directory has certificates, and reading all of its PEM files adds none that OpenSSL would ignore. */
export function hasOnlyHashedAuthorities(folder: string): boolean {
  try {
    const hashed = new Set(hashedFiles(folder).flatMap(certificatesOf));
    const files = withoutSystemEntries(readdirSync(folder)).filter((name) => /\.(pem|crt|cer|\d+)$/i.test(name));
    const all = files.flatMap((name) => certificatesOf(join(folder, name)));
    return hashed.size > 0 && all.every((pem) => hashed.has(pem));
  } catch {
    // The caller then copies the hashed files, and reports the error if they are unreadable too.
    return false;
  }
}

/** True if a file has several certificates. */
export function hasChain(file: string): boolean {
  try {
    return certificatesOf(file).length > 1;
  } catch {
    // The import reports unusable certificate files at its end.
    return false;
  }
}

/** True if an intermediate CA among the PEM certificates has issued the certificate in a file. */
export function isIssuedByOneOf(file: string, pem: string): boolean {
  try {
    const leaf = new X509Certificate(readPemFile(file));
    const authorities = certificatesIn(pem).map((block) => new X509Certificate(block));
    return authorities.some((authority) => leaf.checkIssued(authority) && authority.subject !== authority.issuer);
  } catch {
    // The import reports unusable certificate files at its end.
    return false;
  }
}

function certificatesOf(file: string): string[] {
  return certificatesIn(readPemFile(file));
}

function certificatesIn(pem: string): string[] {
  const blocks = pem.matchAll(/-----BEGIN ((?:TRUSTED )?CERTIFICATE)-----[^-]+-----END \1-----/g);
  return Array.from(blocks, ([text]) => `${text}\n`);
}

/** OpenSSL only uses the files that `openssl rehash` has named. */
function hashedFiles(folder: string): string[] {
  let names: string[];
  try {
    names = readdirSync(folder);
  } catch {
    // An unreadable directory adds no certificates. The caller reports an empty result.
    return [];
  }
  return (
    names
      .filter((name) => /^[0-9a-f]{8}\.\d+$/.test(name))
      .toSorted()
      .map((name) => join(folder, name))
      // Links remain after their certificate has been removed.
      .filter((file) => existsSync(file))
  );
}
