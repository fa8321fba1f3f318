// Applies an upload, a promotion or a rollback to the files of a rule.
import type { CheckedFile, FileWriter } from "../../../foundation/base/mod.ts";
import type { RuleChange } from "../../../mqtt/hooks/mod.ts";
import { changeVersion, type VersionedFiles } from "../file-versions.ts";
import { GuestGate } from "./guest-gate.ts";
import { type ExpressionsFile, readExpressionsFile } from "./rule-file.ts";
import { RuleVersion } from "./rule-version.ts";

/** A rule whose files are changed. */
export interface UploadTarget {
  readonly name: string;
  readonly source: ExpressionsFile | null;
  readonly version: RuleVersion;
}

/** @throws AkasaError if the rule has no such file, or the new content is invalid */
export function changeRuleFile(target: UploadTarget, change: RuleChange, write: FileWriter): Promise<CheckedFile> {
  return changeVersion(filesOf(target), change, write);
}

function filesOf({ name: shownName, source, version }: UploadTarget): VersionedFiles {
  const { guest, shadow, model, name, protoFiles } = version.rule;
  const dataFile = guest?.dataFile;
  return {
    owner: `the rule ${shownName}`,
    definition: source && {
      path: source.path,
      check: async (candidate) =>
        RuleVersion.ofFile(readExpressionsFile({ ...source, name, protoFiles }, candidate), candidate, version),
    },
    module: guest && { path: guest.file, check: (file) => GuestGate.checkUpdate(guest, model, file) },
    shadow: shadow && { path: shadow.file, check: (file) => GuestGate.checkUpdate(shadow, model, file) },
    data:
      guest === null || dataFile === undefined
        ? null
        : { path: dataFile, check: (file) => GuestGate.open({ ...guest, dataFile: file }) },
  };
}
