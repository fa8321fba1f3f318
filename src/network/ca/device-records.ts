// The lists of issued and revoked device certificates. Lines are only appended, so concurrent commands need no lock,
// and a cluster replicates the lists line by line. Unlike a CRL, a revocation needs no key and never expires.

import { appendFileSync } from "node:fs";
import {
  AkasaError,
  finishNow,
  linesOf,
  readFileBytes,
  readTextFile,
  systemReason,
} from "../../foundation/base/mod.ts";
import { deviceListsIn } from "../../foundation/config/mod.ts";
import { parseRevokedText, readRevokedText } from "../listener/mod.ts";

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

/**
 * Returns all certificates, the oldest first.
 * @param now milliseconds since 1970
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`
 */
export function deviceRecordsOf(folder: string, now: number): DeviceRecord[] {
  const lists = deviceListsIn(folder);
  const revoked = finishNow(parseRevokedText(readRevokedText(lists.revoked), lists.revoked));
  return [...linesOf(readTextFile(lists.issued, { bytesMax }), lists.issued)].flatMap(({ text }): DeviceRecord[] => {
    const [, serial = "", expires = "", name] = /^(\S+)\s+(\S+)\s+(.+)$/s.exec(text) ?? [];
    // A full disk can leave part of a line. That certificate was never handed out.
    if (name === undefined) return [];
    const state = revoked.has(serial) ? "revoked" : Date.parse(expires) < now ? "expired" : "valid";
    return [{ name, serial, expires, state }];
  });
}

/** @throws AkasaError the errors of files */
export function recordIssued(file: string, records: readonly DeviceRecord[]): void {
  append(file, records.map(({ serial, expires, name }) => `${serial} ${expires} ${name}\n`).join(""));
}

/**
 * A repeated revocation adds a new line, so that it reaches the nodes that have missed the first line.
 * @throws AkasaError the errors of files
 */
export function recordRevoked(file: string, records: readonly DeviceRecord[], now: number): void {
  append(file, records.map(({ serial, name }) => `${serial} ${new Date(now).toISOString()} ${name}\n`).join(""));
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
