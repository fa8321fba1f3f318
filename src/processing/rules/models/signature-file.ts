// Records how a model file was last used, so that a replacement must also fit after a restart or an edit.
import { chmodSync, existsSync } from "node:fs";

import { readTextFile, replaceFile, signatureFileOf } from "../../../foundation/base/mod.ts";
import { ModelRefused } from "./model-refused.ts";
import { type ActiveUse, type NextUse, updateProblemOf } from "./model-update.ts";
import { signatureText } from "./signature.ts";

/** Each edit adds a use, and several rules and flows may share a file. */
const usesMax = 32;

/** @throws ModelRefused if `next` would fail on the messages that the file's last active version has handled */
export function checkRecordedUses(file: string, next: NextUse): void {
  const path = signatureFileOf(file);
  let problems: (string | null)[];
  try {
    problems = usesIn(path).map((use) => updateProblemOf(use, next));
  } catch {
    throw new ModelRefused(`${path} is damaged or unreadable; delete it to accept the current model`);
  }
  const problem = problems.find((each) => each !== null);
  if (problem !== undefined) throw new ModelRefused(`${problem}, or delete ${path}`);
}

/** Writes only after a change. Synchronous, so that rules with one file keep each other's uses. @throws Error */
export function recordUse(file: string, use: ActiveUse): void {
  const path = signatureFileOf(file);
  const uses = usesIn(path).filter(({ signature }) => signatureText(signature) === signatureText(use.signature));
  if (uses.some((other) => JSON.stringify(other) === JSON.stringify(use))) return;
  const content = Buffer.from(JSON.stringify([...uses, use].slice(-usesMax)));
  replaceFile({ path, content, expected: null, mayTakeOwnership: true });
  // Another user may run `akasa check`, or the next broker.
  chmodSync(path, 0o644);
}

function usesIn(path: string): readonly ActiveUse[] {
  return existsSync(path) ? (JSON.parse(readTextFile(path, { bytesMax: 64 * 1024 * 1024 })) as ActiveUse[]) : [];
}
