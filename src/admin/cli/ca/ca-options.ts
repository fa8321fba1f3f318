import { accessSync, constants, existsSync } from "node:fs";
import { AkasaError, systemReason } from "../../../foundation/base/mod.ts";
import { localDirectories } from "../local-broker.ts";

/** The flags that the commands of `akasa ca` share. */
export interface CaOptions {
  readonly dataDir?: string;
  readonly caKey?: string;
  readonly json?: boolean;
}

/** @throws AkasaError `usage` if there is no data directory; `file_unreadable` */
export function dataDirectoryOf({ dataDir }: CaOptions): string {
  const directory = localDirectories(dataDir).find((path) => existsSync(path));
  if (directory === undefined)
    throw new AkasaError("usage", "no data directory was found; run akasa init first, or name it with --data-dir");
  try {
    accessSync(directory, constants.R_OK | constants.X_OK);
  } catch (cause) {
    const problem = `cannot be read (${systemReason(cause)}); run this as root or as the broker's user`;
    throw new AkasaError("file_unreadable", `${directory}: ${problem}`, { cause });
  }
  return directory;
}
