// Recognizes an etcd member whose data is damaged, and sets that data aside.
import { mkdir, readdir, rename } from "node:fs/promises";
import { basename, dirname } from "node:path";

/** Limit on the damaged directories of a node, and thereby on automatic replacements. Akasa deletes none of them. */
export const damagedCopiesMax = 3;

/** Failures of the machine or of the settings, which a new member would have too. */
const environmentFailures = [
  /no space left|quota exceeded|read-only file|permission denied|too many open|input\/output error|memory$/i,
  /bind: |already locked|x509|tls: |verify flags|invalid value|conflicting|downgrade/i,
];

const dataFailures = [
  /\b(?:wal|walpb|crc|snap|snapshot|b?bolt|backend|database|freepages|unmarshal|proto)\b/i,
  /corrupt|out of range|unexpected EOF|permanently removed|^panic: |^fatal error: fault/i,
];

/** True if etcd's reason for exiting points at its data. */
export function isDataFailure(reason: string): boolean {
  const matches = (pattern: RegExp): boolean => pattern.test(reason);
  return dataFailures.some(matches) && !environmentFailures.some(matches);
}

/** The number of damaged directories that are kept beside a member's directory. */
export async function countDamagedCopies(folder: string): Promise<number> {
  const names = await readdir(dirname(folder)).catch(() => []);
  return names.filter((name) => name.startsWith(`${basename(folder)}.damaged-`)).length;
}

/** Renames a member's directory, and creates an empty directory in its place. Returns the new path of the data. */
export async function setDataAside(folder: string, wallTime: number): Promise<string> {
  const kept = `${folder}.damaged-${new Date(wallTime).toISOString().replaceAll(/[-:.]/g, "")}`;
  // The directory itself may be what was lost.
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await rename(folder, kept);
  await mkdir(folder, { mode: 0o700 });
  return kept;
}
