// The commands of `akasa ca` for the server's certificates.

import { existsSync } from "node:fs";
import { AkasaError, systemClock } from "../../../foundation/base/mod.ts";
import {
  authorityFiles,
  currentServerFolder,
  loadSigning,
  readAuthority,
  readCertificateFile,
  serverFiles,
  serverNamesOf,
  type ServerRenewal,
} from "../../../network/ca/mod.ts";
import { deviceCaFolderOf } from "../../../foundation/config/mod.ts";
import { asOwnerOf } from "../data-owner.ts";
import { tableLines } from "../safe-text.ts";
import { type CaOptions, dataDirectoryOf } from "./ca-options.ts";

/** `akasa ca show` */
export function showAuthorities(options: CaOptions): void {
  const directory = dataDirectoryOf(options);
  const folder = currentServerFolder(directory);
  const files = {
    "server CA": folder === null ? null : authorityFiles(folder),
    "server, ECDSA": folder === null ? null : serverFiles(folder, "ecdsa"),
    "server, RSA": folder === null ? null : serverFiles(folder, "rsa"),
    "device CA": authorityFiles(deviceCaFolderOf(directory)),
  };
  const certificates = Object.entries(files).flatMap(([use, pair]) => {
    if (pair === null || !existsSync(pair.certFile)) return [];
    const expires = readCertificateFile(pair.certFile).validToDate.toISOString();
    return [{ use, expires, hasKey: existsSync(pair.keyFile), file: pair.certFile }];
  });
  const names = folder === null ? [] : serverNamesOf(folder);
  const rows = certificates.map(({ use, expires, hasKey, file }) => [
    use,
    expires.slice(0, 10),
    hasKey ? "present" : "absent",
    file,
  ]);
  const lines = [
    ...tableLines([["CERTIFICATE", "EXPIRES", "KEY", "FILE"], ...rows]),
    `Names: ${names.join(" ") || "none"}`,
  ];
  process.stdout.write(`${options.json === true ? JSON.stringify({ names, certificates }) : lines.join("\n")}\n`);
}

/** `akasa ca update` */
export function updateNames(
  options: CaOptions & Partial<Record<"addName" | "removeName", readonly string[]>>,
): Promise<void> {
  const { addName: added = [], removeName: removed = [] } = options;
  if (added.length + removed.length === 0) throw new AkasaError("usage", "expected --add-name or --remove-name");
  const change = (names: readonly string[]): string[] => {
    const unknown = removed.find((name) => !names.includes(name));
    if (unknown !== undefined) throw new AkasaError("usage", `${unknown} is not among the names: ${names.join(" ")}`);
    return [...names.filter((name) => !removed.includes(name)), ...added];
  };
  return renewCertificates(options, { change });
}

/** `akasa ca renew` */
export async function renewCertificates(options: CaOptions, renewal: Omit<ServerRenewal, "now">): Promise<void> {
  const directory = dataDirectoryOf(options);
  const folder = currentServerFolder(directory);
  if (folder === null)
    throw new AkasaError("usage", `${directory} has no server CA; akasa init --host NAME creates a CA`);
  const authority = readAuthority(folder, options.caKey);
  const { renewServer } = await loadSigning();
  await asOwnerOf(directory, () => renewServer(folder, authority, { ...renewal, now: systemClock.wallTime() }));
  showAuthorities(options);
}
