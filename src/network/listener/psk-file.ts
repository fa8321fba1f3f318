// Reads the pre-shared keys of a TLS-PSK listener (RFC 4279), in the format of mosquitto's `psk_file`.

import { finishNow, linesOf, malformedLine, readTextFile, type Steps } from "../../foundation/base/mod.ts";

/** Keys by identity. */
export type PreSharedKeys = ReadonlyMap<string, Buffer>;

const fileBytesMax = 64 * 1024 * 1024;
/** OpenSSL's limits. */
const identityBytesMax = 256;
const keyBytesMax = 512;
const linesPerStep = 256;

/** @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed` if it is too large */
export function readPskText(file: string): string {
  return readTextFile(file, { bytesMax: fileBytesMax });
}

/**
 * Parses lines of the form `IDENTITY:HEXADECIMAL-KEY`. If an identity is repeated, its first key counts.
 * @throws AkasaError `file_malformed`; the message never quotes the file
 */
export function* parsePskText(text: string, file: string): Steps<PreSharedKeys> {
  const keys = new Map<string, Buffer>();
  for (const line of linesOf(text, file)) {
    if (line.number % linesPerStep === 0) yield;
    if (line.text === "") continue;
    const [identity = "", hex = "", ...more] = line.text.split(":").map((field) => field.trim());
    if (identity === "" || more.length > 0 || !/^[0-9a-f]+$/i.test(hex)) {
      throw malformedLine(file, line, "expected IDENTITY:KEY, with the key in hexadecimal digits");
    }
    if (Buffer.byteLength(identity) > identityBytesMax || hex.length > 2 * keyBytesMax) {
      throw malformedLine(
        file,
        line,
        `expected at most ${identityBytesMax} bytes of identity and ${keyBytesMax} of key`,
      );
    }
    // mosquitto's clients read an odd number of digits as a number, which has a leading zero.
    if (!keys.has(identity)) keys.set(identity, Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, "hex"));
  }
  return keys;
}

/** @throws AkasaError as {@link readPskText} and {@link parsePskText} */
export function checkPskFile(file: string): void {
  finishNow(parsePskText(readPskText(file), file));
}
