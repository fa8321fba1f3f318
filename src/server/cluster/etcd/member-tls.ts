// etcd reads its certificate for each handshake. It gets a copy, so that it never sees a renewal that is half written,
// invalid, or in an encoding that it cannot read.
import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { AkasaError, randomToken, systemReason } from "../../../foundation/base/mod.ts";
import type { NodeTls } from "../peer/node-tls.ts";

/** Brings the PEM files beside a member's directory up to date, and returns their paths. */
export async function writeMemberTls(
  folder: string,
  { ca, cert, key }: NodeTls,
): Promise<Record<keyof NodeTls, string>> {
  // One file, so that the certificate and its key change together.
  const pair = await update(`${folder}.key.pem`, `${cert}\n${key}`);
  return { ca: await update(`${folder}.ca.pem`, ca), cert: pair, key: pair };
}

async function update(path: string, text: string): Promise<string> {
  if ((await readFile(path, "utf8").catch(() => null)) === text) return path;
  const next = `${path}.${randomToken()}.new`;
  try {
    await writeFile(next, text, { mode: 0o600 });
    await rename(next, path);
  } catch (error) {
    await rm(next, { force: true });
    throw new AkasaError("file_unwritable", `${path}: cannot be written (${systemReason(error)})`, { cause: error });
  }
  return path;
}
