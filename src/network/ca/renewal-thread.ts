// Renews the server certificates of one folder, and exits.

import { parentPort, workerData } from "node:worker_threads";
import { readAuthority } from "./authority-folder.ts";
import { type NameChanges, withNameChanges } from "./cluster-names.ts";
import { renewServer } from "./signing.ts";

const { folder, now, changes } = workerData as {
  readonly folder: string;
  readonly now: number;
  readonly changes: NameChanges | null;
};
const change = (names: readonly string[]): readonly string[] => (changes ? withNameChanges(names, changes) : names);
await renewServer(folder, readAuthority(folder), { now, change });
parentPort?.postMessage(null);
