// Finds the device certificates that are due for renewal or outside their tenants, updates the CRL, and exits.

import { parentPort, workerData } from "node:worker_threads";
import { AkasaError } from "../../foundation/base/mod.ts";
import { DeviceRecords, isDue, updateCrl } from "../../network/ca/mod.ts";
import { misplacedUsers, type TenantSources } from "../../security/authentication/mod.ts";
import type { DeviceFindings } from "./device-check.ts";

const { folder, now, sources } = workerData as {
  readonly folder: string;
  readonly now: number;
  readonly sources: TenantSources;
};
const records = DeviceRecords.read(folder, now);
const current = records?.holders().map((holder) => records.of(holder).filter(({ state }) => state !== "revoked")) ?? [];
const findings: Partial<DeviceFindings> = {
  expiring: current.filter((certificates) => certificates.some((certificate) => isDue(certificate, now))),
  crlProblem: await updateCrl(folder, now),
  ...findMisplaced(),
};
parentPort?.postMessage(findings);

function findMisplaced(): Partial<DeviceFindings> {
  const valid =
    records?.all.filter(({ state, tenant }) => state === "valid" && tenant === undefined).map(({ name }) => name) ?? [];
  try {
    return {
      firstMisplaced: misplacedUsers(sources, valid)
        .slice(0, 10)
        .map(({ userName }) => userName),
    };
  } catch (error) {
    // The authenticator reports an unreadable file and keeps its users, so the last finding still holds.
    if (error instanceof AkasaError) return {};
    throw error;
  }
}
