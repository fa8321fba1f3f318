// etcd reads its certificate for each handshake. It gets a copy, so that it never sees a renewal that is half written,
// invalid, or in an encoding that it cannot read.
import { readFile } from "node:fs/promises";
import { replaceFileAsync } from "../../../foundation/base/mod.ts";
import type { NodeTls } from "../peer/node-tls.ts";

/** Brings the PEM files beside a member's directory up to date, and returns their paths. */
export async function writeMemberTls(
  folder: string,
  { ca, cert, key }: NodeTls,
): Promise<Record<keyof NodeTls, string>> {
  // One file, so that the certificate and its key change together.
  const pair = await updateFile(`${folder}.key.pem`, `${cert}\n${key}`);
  return { ca: await updateFile(`${folder}.ca.pem`, ca), cert: pair, key: pair };
}

/** Writes a file only if its text differs, because an ordinary restart must not need free disk space. */
export async function updateFile(path: string, text: string): Promise<string> {
  if ((await readFile(path, "utf8").catch(() => null)) === text) return path;
  await replaceFileAsync({ path, content: Buffer.from(text), expected: null, mode: 0o600, mayTakeOwnership: true });
  return path;
}
