/** The configuration file and the data directory of the packages. */
export const installed = { file: "/etc/akasa/akasa.yaml", dataDirectory: "/var/lib/akasa" } as const;

/** The configuration file that `akasa init` writes, and the default data directory. */
export const inWorkingDirectory = { file: "akasa.yaml", dataDirectory: "akasa-data" } as const;
