// The files of the broker's own CAs that a cluster replicates. Private keys are not among them.
import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { deviceCaFolderOf, deviceListsIn, managedFolder } from "../../foundation/config/mod.ts";
import { authorityFiles, currentServerFolder, readKeyFile } from "../../network/ca/mod.ts";
import { serialOfLine } from "../../network/listener/mod.ts";
import type { DocumentFile, LineFormat } from "../cluster/mod.ts";

/** A listener rejects a list without any text, which a full disk may have left. */
const lines: LineFormat = { nameOf: serialOfLine, isAdditive: false, onlyGrows: true, whenEmpty: "# No certificates." };

/** Returns the documents, whether or not their files exist. */
export function authorityDocuments(dataDirectory: string): DocumentFile[] {
  const devices = deviceCaFolderOf(dataDirectory);
  const server = authorityFiles(currentServerFolder(dataDirectory) ?? resolve(dataDirectory, managedFolder, "tls"));
  // The server CA grants no access, and a node with a CA of its own needs it to renew its certificates.
  const refusalOf = (content: Buffer): string | null =>
    existsSync(server.keyFile) && !new X509Certificate(content).checkPrivateKey(readKeyFile(server.keyFile))
      ? "this node has the key of another server CA; replace the directory with a copy from the cluster"
      : null;
  return [
    ...Object.entries(deviceListsIn(devices)).map(([name, path]) => ({
      id: `device-certificates/${name}`,
      path,
      lines,
    })),
    // The certificate of a CA must match the key that each node keeps for itself.
    { id: "ca/devices", path: authorityFiles(devices).certFile, needsAgreement: true },
    { id: "ca/server", path: resolve(server.certFile), isOptional: true, needsAgreement: true, refusalOf },
  ];
}
