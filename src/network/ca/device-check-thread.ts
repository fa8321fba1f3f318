// Finds the device certificates that are due for renewal, updates the CRL, and exits.

import { parentPort, workerData } from "node:worker_threads";
import type { DeviceFindings } from "./device-check.ts";
import { updateCrl } from "./device-crl.ts";
import { DeviceRecords } from "./device-records.ts";

const { folder, now } = workerData as { readonly folder: string; readonly now: number };
const due = DeviceRecords.read(folder, now)?.dueNames() ?? [];
const crlProblem = await updateCrl(folder, now);
parentPort?.postMessage({ due: due.length, firstDue: due.slice(0, 10), crlProblem } satisfies DeviceFindings);
