// Renews the server certificates of one folder, and exits.

import { parentPort, workerData } from "node:worker_threads";
import { readAuthority } from "./authority-folder.ts";
import { renewServer } from "./signing.ts";

const { folder, now } = workerData as { readonly folder: string; readonly now: number };
await renewServer(folder, readAuthority(folder), { now });
parentPort?.postMessage(null);
