// The lists of issued and revoked device certificates. Lines are only appended, so concurrent commands need no lock,
// and a cluster replicates the lists line by line. Unlike a CRL, a revocation needs no key and never expires.
//
// In `issued`, the line `SERIAL EXPIRY NAME` follows the line `SERIAL days=N,key=BASE64[,tenant=NAME]`, which earlier
// releases neither write nor read.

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
  holderName,
  keyDigestOf,
  parseRevokedText,
  readRevokedText,
  type RevokedCertificates,
  shortDigestOf,
} from "../listener/mod.ts";
import { authorityFiles, readCertificateFile } from "./authority-folder.ts";
import type { RenewalTemplate } from "./renewal-template.ts";

/** A certificate of the device CA. */
export interface DeviceRecord {
  readonly name: string;
  /** In lower-case hexadecimal. */
  readonly serial: string;
  /** As in ISO 8601. */
  readonly expires: string;
  readonly state: "valid" | "expired" | "revoked";
  readonly tenant?: string;
}

/** The user for which certificates are issued. */
export interface Holder {
  readonly userName: string;
  readonly tenant?: string | undefined;
}

const bytesMax = 256 * 1024 * 1024;

const recordLine = /^([\da-f]+)\s+(\S+)\s+(.+)$/s;
const templateLine = /^([\da-f]+)\s+days=(\d+),key=([\w+/=]+)(?:,tenant=(\S+))?$/;

/** The lists of the device CA, as they were read. Times are in milliseconds since 1970. */
export class DeviceRecords {
  /** The oldest certificate comes first. */
  readonly all: readonly DeviceRecord[];
  readonly byName: ReadonlyMap<string, readonly DeviceRecord[]>;
  readonly #templates = new Map<string, RenewalTemplate & Pick<Holder, "tenant">>();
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
    for (const { text } of lines) {
      const [, serial, days, publicKey = "", tenant] = templateLine.exec(text) ?? [];
      if (serial !== undefined) this.#templates.set(serial, { days: Number(days), publicKey, tenant });
    }
    this.all = lines.flatMap(({ text }): DeviceRecord[] => {
      const [, serial = "", expires = "", name] = recordLine.exec(text) ?? [];
      // A full disk can leave part of a line. That certificate was never handed out.
      if (name === undefined) return [];
      const tenant = this.#templates.get(serial)?.tenant;
      const isRevoked = this.#revoked.has(serial, shortDigestOf(holderName(name, tenant)), () => this.#issuer);
      const state = isRevoked ? "revoked" : Date.parse(expires) < now ? "expired" : "valid";
      return [{ name, serial, expires, state, ...(tenant === undefined ? {} : { tenant }) }];
    });
    this.byName = Map.groupBy(this.all, ({ name }) => name);
  }

  /** Returns null if there is no device CA. @throws AkasaError as the constructor */
  static read(folder: string, now: number): DeviceRecords | null {
    return existsSync(folder) ? new DeviceRecords(folder, now) : null;
  }

  /** Returns the certificates that name exactly this user and tenant. */
  of({ userName, tenant }: Holder): DeviceRecord[] {
    return this.byName.get(userName)?.filter((record) => record.tenant === tenant) ?? [];
  }

  /** True if the user has had a certificate or has been revoked. */
  knows(holder: Holder): boolean {
    return this.of(holder).length > 0 || this.#revoked.timeOfName(nameOf(holder), this.#issuer) !== null;
  }

  /** Returns the users that have an unrevoked certificate. */
  holders(): Holder[] {
    const current = this.all
      .filter(({ state }) => state !== "revoked")
      .map(({ name, tenant }) => ({ userName: name, tenant }));
    return [...new Map(current.map((holder) => [nameOf(holder), holder])).values()];
  }

  /** Returns the key and the lifetime of a user's newest unrevoked certificate, or null if they are not recorded. */
  templateFor(holder: Holder): RenewalTemplate | null {
    return this.#templates.get(this.of(holder).findLast(({ state }) => state !== "revoked")?.serial ?? "") ?? null;
  }

  /** Returns the revoked serial numbers, with the times of their revocation. */
  revokedSerials(): Map<string, number> {
    const listed = this.all.filter(({ state }) => state === "revoked").map(({ serial }) => serial);
    const timeOf = (serial: string): number => this.#revoked.timeOfSerial(serial) ?? this.#now;
    return new Map([...this.#revoked, ...listed].map((serial) => [serial, timeOf(serial)]));
  }

  /** Returns the serial number that a new certificate needs, or null if any serial number will do. */
  serialFor(holder: Holder): string | null {
    return this.#revoked.serialAfterRevocation(nameOf(holder), this.#issuer);
  }

  /**
   * Appends a revocation to a file. A repeated revocation adds new lines, so that it reaches the nodes that have missed
   * the first. The listed certificates of a name get lines of their own, which earlier releases understand.
   * @throws AkasaError the errors of files
   */
  revoke(file: string, { holders, serials }: Revocation): RevocationResult {
    const bySerial = Map.groupBy(this.all, ({ serial }) => serial);
    const revoked = [
      ...holders.flatMap((holder) => this.of(holder)),
      ...serials.flatMap((serial) => bySerial.get(serial) ?? []),
    ];
    const unlisted = serials.filter((serial) => !bySerial.has(serial));
    const time = new Date(this.#now).toISOString();
    const lines = [
      ...revoked.map(({ serial, name }) => `${serial} ${time} ${name}`),
      ...unlisted.map((serial) => `${serial} ${time}`),
      ...holders.map((holder) => this.#revoked.lineForName(nameOf(holder), this.#issuer, this.#now)),
    ];
    append(file, lines.map((line) => `${line}\n`).join(""));
    const listed = new Set(revoked.map(({ name }) => name));
    return {
      items: Array.from(revoked, (record) => ({ ...record, state: "revoked" })),
      unlisted: [...new Set(holders.map(({ userName }) => userName)).difference(listed), ...unlisted],
    };
  }
}

/** The certificates to revoke, whether or not they are listed. */
export interface Revocation {
  readonly holders: readonly Holder[];
  /** As `serialOfLine` returns them. */
  readonly serials: readonly string[];
}

/** The listed certificates that were revoked, and the revoked names and serial numbers that no list has. */
export interface RevocationResult {
  readonly items: readonly DeviceRecord[];
  readonly unlisted: readonly string[];
}

/** What the list `issued` keeps of a certificate. */
export interface IssuedEntry {
  readonly record: DeviceRecord;
  readonly template: RenewalTemplate;
}

/** @throws AkasaError the errors of files */
export function recordIssued(file: string, entries: readonly IssuedEntry[]): void {
  const lines = entries.flatMap(({ record: { serial, expires, name, tenant }, template: { days, publicKey } }) => [
    `${serial} days=${days},key=${publicKey}${tenant === undefined ? "" : `,tenant=${tenant}`}\n`,
    `${serial} ${expires} ${name}\n`,
  ]);
  append(file, lines.join(""));
}

function nameOf({ userName, tenant }: Holder): string {
  return holderName(userName, tenant);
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
