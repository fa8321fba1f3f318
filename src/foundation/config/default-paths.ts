import { readFileSync } from "node:fs";

/** The configuration file and the directories of the packages. systemd creates `runtimeDirectory`. */
export const installed = {
  file: "/etc/akasa/akasa.yaml",
  dataDirectory: "/var/lib/akasa",
  runtimeDirectory: "/run/akasa",
} as const;

/** The configuration file that `akasa init` writes, and the default data directory. */
export const inWorkingDirectory = { file: "akasa.yaml", dataDirectory: "akasa-data" } as const;

/** The Debian package's copy of the configuration file that it installs. */
const packagedFile = "/usr/share/akasa/akasa.yaml";

/** True if a file is the unchanged configuration of the Debian package. */
export function isPackagedFile(path: string): boolean {
  try {
    return readFileSync(path).equals(readFileSync(packagedFile));
  } catch {
    // The package is not installed, or the file is not readable.
    return false;
  }
}
