// The lists of issued and revoked device certificates. Lines are only appended, so concurrent commands need no lock,
// and a cluster replicates the lists line by line. Unlike a CRL, a revocation needs no key and never expires.

import { appendFileSync, existsSync } from "node:fs";
import {
  AkasaError,
  finishNow,
  lenientLinesOf,
  readFileBytes,
  readTextFile,
  systemReason,
} from "../../foundation/base/mod.ts";
import { deviceListsIn } from "../../foundation/config/mod.ts";
import {
  keyDigestOf,
  parseRevokedText,
  readRevokedText,
  type RevokedCertificates,
  shortDigestOf,
} from "../listener/mod.ts";
import { authorityFiles, readCertificateFile } from "./authority-folder.ts";

/** A certificate of the device CA. */
export interface DeviceRecord {
  readonly name: string;
  /** In lower-case hexadecimal. */
  readonly serial: string;
  /** As in ISO 8601. */
  readonly expires: string;
  readonly state: "valid" | "expired" | "revoked";
}

const bytesMax = 256 * 1024 * 1024;

/** How long before its expiry a device certificate is reported and renewed. */
export const deviceRenewalDays = 30;

/** The lists of the device CA, as they were read. Times are in milliseconds since 1970. */
export class DeviceRecords {
  /** The oldest certificate comes first. */
  readonly all: readonly DeviceRecord[];
  readonly byName: ReadonlyMap<string, readonly DeviceRecord[]>;
  readonly #revoked: RevokedCertificates;
  readonly #issuer: string;
  readonly #now: number;

  /**
   * @param revokedFile a cluster's current copy of the list
   * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`
   */
  constructor(folder: string, now: number, revokedFile: string = deviceListsIn(folder).revoked) {
    const { issued } = deviceListsIn(folder);
    this.#now = now;
    this.#issuer = keyDigestOf(readCertificateFile(authorityFiles(folder).certFile));
    this.#revoked = finishNow(parseRevokedText(readRevokedText(revokedFile), revokedFile));
    // A lost list must not prevent a revocation.
    const lines = existsSync(issued) ? [...lenientLinesOf(readTextFile(issued, { bytesMax }), issued)] : [];
    this.all = lines.flatMap(({ text }): DeviceRecord[] => {
      const [, serial = "", expires = "", name] = /^([\da-f]+)\s+(\S+)\s+(.+)$/s.exec(text) ?? [];
      // A full disk can leave part of a line. That certificate was never handed out.
      if (name === undefined) return [];
      const isRevoked = this.#revoked.has(serial, shortDigestOf(name), () => this.#issuer);
      return [
        { name, serial, expires, state: isRevoked ? "revoked" : Date.parse(expires) < now ? "expired" : "valid" },
      ];
    });
    this.byName = Map.groupBy(this.all, ({ name }) => name);
  }

  /** Returns null if there is no device CA. @throws AkasaError as the constructor */
  static read(folder: string, now: number): DeviceRecords | null {
    return existsSync(folder) ? new DeviceRecords(folder, now) : null;
  }

  /** True if the name has had a certificate or has been revoked. */
  knows(name: string): boolean {
    return this.byName.has(name) || this.#revoked.timeOfName(name, this.#issuer) !== null;
  }

  /** Returns when the last certificate of a name expires, or null if all are revoked. */
  expiryOf(name: string): number | null {
    const current = this.byName.get(name)?.filter(({ state }) => state !== "revoked") ?? [];
    return current.length === 0 ? null : Math.max(...current.map(({ expires }) => Date.parse(expires)));
  }

  /** Returns the names whose last certificate has expired, or expires within {@link deviceRenewalDays}. */
  dueNames(): string[] {
    const limit = this.#now + deviceRenewalDays * 86_400_000;
    return [...this.byName.keys()].filter((name) => (this.expiryOf(name) ?? Infinity) < limit);
  }

  /** Returns the revoked serial numbers, with the times of their revocation. */
  revokedSerials(): Map<string, number> {
    const listed = this.all.filter(({ state }) => state === "revoked").map(({ serial }) => serial);
    const timeOf = (serial: string): number => this.#revoked.timeOfSerial(serial) ?? this.#now;
    return new Map([...this.#revoked, ...listed].map((serial) => [serial, timeOf(serial)]));
  }

  /** Returns the serial number that a new certificate needs, or null if any serial number will do. */
  serialFor(name: string): string | null {
    return this.#revoked.serialAfterRevocation(name, this.#issuer);
  }

  /**
   * Appends a revocation to a file. A repeated revocation adds new lines, so that it reaches the nodes that have missed
   * the first. The listed certificates of a name get lines of their own, which earlier releases understand.
   * @throws AkasaError the errors of files
   */
  revoke(file: string, { names, serials }: Revocation): RevocationResult {
    const bySerial = Map.groupBy(this.all, ({ serial }) => serial);
    const revoked = [
      ...names.flatMap((name) => this.byName.get(name) ?? []),
      ...serials.flatMap((serial) => bySerial.get(serial) ?? []),
    ];
    const unlisted = serials.filter((serial) => !bySerial.has(serial));
    const time = new Date(this.#now).toISOString();
    const lines = [
      ...revoked.map(({ serial, name }) => `${serial} ${time} ${name}`),
      ...unlisted.map((serial) => `${serial} ${time}`),
      ...names.map((name) => this.#revoked.lineForName(name, this.#issuer, this.#now)),
    ];
    append(file, lines.map((line) => `${line}\n`).join(""));
    return {
      items: Array.from(revoked, (record) => ({ ...record, state: "revoked" })),
      unlisted: [...names.filter((name) => !this.byName.has(name)), ...unlisted],
    };
  }
}

/** The certificates to revoke, whether or not they are listed. */
export interface Revocation {
  /** Valid user names. */
  readonly names: readonly string[];
  /** As `serialOfLine` returns them. */
  readonly serials: readonly string[];
}

/** The listed certificates that were revoked, and the revoked names and serial numbers that no list has. */
export interface RevocationResult {
  readonly items: readonly DeviceRecord[];
  readonly unlisted: readonly string[];
}

/** @throws AkasaError the errors of files */
export function recordIssued(file: string, records: readonly DeviceRecord[]): void {
  append(file, records.map(({ serial, expires, name }) => `${serial} ${expires} ${name}\n`).join(""));
}

function append(file: string, text: string): void {
  const before = readFileBytes(file, { bytesMax });
  if (before.includes(0)) throw new AkasaError("file_malformed", `${file}: cannot be extended; save it as UTF-8`);
  try {
    appendFileSync(file, before.at(-1) === 0x0a ? text : `\n${text}`, { flush: true });
  } catch (cause) {
    throw new AkasaError("file_unwritable", `${file}: cannot be written (${systemReason(cause)})`, { cause });
  }
}
