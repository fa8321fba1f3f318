// The format of `revoked_file`: each line begins with the serial number of a client certificate, in hexadecimal.
//
// A line `ID name TIME CA NAME` revokes all certificates that one CA has issued for a name, even if no list has their
// serial numbers. The ID is random, so earlier releases read and replicate the line as a serial number. A later
// certificate for the name has TIME in its serial number. Its dates would depend on clocks, and count only seconds.

import { randomBytes } from "node:crypto";
import { AkasaError, linesOf, malformedLine, readTextFile, type Steps } from "../../foundation/base/mod.ts";
import { shortDigestOf } from "./certificate-mark.ts";

const bytesMax = 256 * 1024 * 1024;
const nameLine = /^\S+\s+name\s+(\d{4}-\S+Z)\s+([\w-]{22})\s+(.+)$/s;
const laterSerial = /^5a5a([\da-f]{12})[\da-f]{20}$/;

/** The content of a `revoked_file`. Iterates over the serial numbers. Times are in milliseconds since 1970. */
export class RevokedCertificates {
  readonly #serials = new Map<string, number>();
  /** The time of the last revocation, by the digests of the name and of the CA's key. */
  readonly #names = new Map<string, Map<string, number>>();

  /** Adds a line. Returns false if the line is malformed. */
  add(line: string): boolean {
    const serial = serialOfLine(line);
    if (serial === null) return false;
    const [, time = "", issuer = "", name] = nameLine.exec(line) ?? [];
    if (name === undefined) {
      this.#serials.set(serial, this.#serials.get(serial) ?? Date.parse(line.split(/\s+/, 2)[1] ?? ""));
      return true;
    }
    const times = this.#names.get(shortDigestOf(name)) ?? new Map<string, number>();
    this.#names.set(shortDigestOf(name), times.set(issuer, Math.max(Date.parse(time), times.get(issuer) ?? 0)));
    return !Number.isNaN(Date.parse(time));
  }

  /**
   * True if a certificate is revoked.
   * @param name the digest of its name
   * @param issuer returns the digest of its CA's key; called only for a revoked name
   */
  has(serial: string, name: string, issuer: () => string): boolean {
    if (this.#serials.has(serial)) return true;
    const revokedAt = this.#names.get(name)?.get(issuer());
    return revokedAt !== undefined && Number.parseInt(laterSerial.exec(serial)?.[1] ?? "-1", 16) < revokedAt;
  }

  /** Returns when a serial number was revoked, or null if its line has no time. */
  timeOfSerial(serial: string): number | null {
    return this.#serials.get(serial) || null;
  }

  /** Returns when a name was last revoked, or null. @param issuer the digest of the CA's key */
  timeOfName(name: string, issuer: string): number | null {
    return this.#names.get(shortDigestOf(name))?.get(issuer) ?? null;
  }

  /** Returns the line that revokes a name. Its time is after the name's last revocation, whatever the clock shows. */
  lineForName(name: string, issuer: string, now: number): string {
    const time = new Date(Math.max(now, (this.timeOfName(name, issuer) ?? 0) + 1)).toISOString();
    return `f${randomBytes(16).toString("hex").slice(1)} name ${time} ${issuer} ${name}`;
  }

  /** Returns a serial number for a new certificate of a revoked name, or null if any serial number will do. */
  serialAfterRevocation(name: string, issuer: string): string | null {
    const time = this.timeOfName(name, issuer);
    return time === null ? null : `5a5a${time.toString(16).padStart(12, "0")}${randomBytes(10).toString("hex")}`;
  }

  [Symbol.iterator](): Iterator<string> {
    return this.#serials.keys();
  }
}

/** Returns the serial number with which a line begins, in lower case and without colons or leading zeros, or null. */
export function serialOfLine(line: string): string | null {
  const serial = /^\s*([\da-f][\da-f:]*)(?:\s|$)/i.exec(line)?.[1];
  return serial === undefined ? null : BigInt(`0x${serial.replaceAll(":", "")}`).toString(16);
}

/** @throws AkasaError `file_missing`, `file_unreadable` */
export function readRevokedText(file: string): string {
  return readTextFile(file, { bytesMax });
}

/** @throws AkasaError `file_malformed`, also for an empty file, which a full disk may have left */
export function* parseRevokedText(text: string, file: string): Steps<RevokedCertificates> {
  if (text === "") throw new AkasaError("file_malformed", `${file}: is empty; expected serial numbers or a # comment`);
  const revoked = new RevokedCertificates();
  for (const line of linesOf(text, file)) {
    yield;
    if (line.text === "") continue;
    if (!revoked.add(line.text)) throw malformedLine(file, line, "expected a serial number in hexadecimal");
  }
  return revoked;
}
