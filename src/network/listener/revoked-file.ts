// The format of `revoked_file`: each line begins with the serial number of a client certificate, in hexadecimal.

import { AkasaError, linesOf, malformedLine, readTextFile, type Steps } from "../../foundation/base/mod.ts";

const bytesMax = 256 * 1024 * 1024;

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
export function* parseRevokedText(text: string, file: string): Steps<Set<string>> {
  if (text === "") throw new AkasaError("file_malformed", `${file}: is empty; expected serial numbers or a # comment`);
  const serials = new Set<string>();
  for (const line of linesOf(text, file)) {
    yield;
    if (line.text === "") continue;
    const serial = serialOfLine(line.text);
    if (serial === null) throw malformedLine(file, line, "expected a serial number in hexadecimal");
    serials.add(serial);
  }
  return serials;
}
