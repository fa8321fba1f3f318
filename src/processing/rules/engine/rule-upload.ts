// Applies an upload, a promotion or a rollback to the files of a rule.
import { statSync } from "node:fs";

import {
  AkasaError,
  type CheckedFile,
  contentBefore,
  contentOf,
  type FileWriter,
  previousOf,
} from "../../../foundation/base/mod.ts";
import { isWebAssembly, modelFormatOf } from "../../../foundation/config/mod.ts";
import type { RuleChange } from "../../../mqtt/hooks/mod.ts";
import { GuestGate } from "./guest-gate.ts";
import { type ExpressionsFile, readExpressionsFile } from "./rule-file.ts";
import { RuleVersion } from "./rule-version.ts";

/** A rule whose files are changed. */
export interface UploadTarget {
  readonly name: string;
  readonly source: ExpressionsFile | null;
  readonly version: RuleVersion;
}

interface ReplaceableFile {
  readonly path: string;
  /** Rejects with an AkasaError if the rule cannot use the file at `candidate`. */
  readonly check: (candidate: string) => Promise<unknown>;
}

/** @throws AkasaError if the rule has no such file, or the new content is invalid */
export async function changeRuleFile(
  target: UploadTarget,
  change: RuleChange,
  write: FileWriter,
): Promise<CheckedFile> {
  const { definition, wasm, shadow, data } = filesOf(target);
  const needed = (file: ReplaceableFile | null, what: string): ReplaceableFile => {
    if (file !== null) return file;
    throw new AkasaError("usage", `the rule ${target.name} has no ${what} in the configuration`);
  };
  const replace = ({ path, check }: ReplaceableFile, content: Uint8Array): Promise<CheckedFile> =>
    write(path, content, check);
  switch (change.action) {
    case "replace": {
      const isBinary = isWebAssembly(change.content) || modelFormatOf(change.content) !== null;
      const isModule = definition === null || (wasm !== null && (change.content.length === 0 || isBinary));
      return replace(needed(isModule ? wasm : definition, "file"), change.content);
    }
    case "shadow":
      return replace(needed(shadow, "`shadow` module"), change.content);
    case "data":
      return replace(needed(data, "`data` file"), change.content);
    case "promote": {
      const content = await contentOf(needed(shadow, "`shadow` module").path);
      return replace(needed(wasm, "file"), content);
    }
    case "back": {
      const files = [definition, wasm, data].filter((file) => file !== null);
      const latest = needed(files.toSorted((one, other) => replacedAt(other) - replacedAt(one))[0] ?? null, "file");
      return replace(latest, await contentBefore(latest.path));
    }
  }
}

function replacedAt({ path }: ReplaceableFile): number {
  return statSync(previousOf(path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

function filesOf({
  source,
  version,
}: UploadTarget): Record<"definition" | "wasm" | "shadow" | "data", ReplaceableFile | null> {
  const { guest, shadow, model, name, protoFiles } = version.rule;
  const dataFile = guest?.dataFile;
  return {
    definition: source && {
      path: source.path,
      check: async (candidate) =>
        RuleVersion.ofFile(readExpressionsFile({ ...source, name, protoFiles }, candidate), candidate, version),
    },
    wasm: guest && { path: guest.file, check: (file) => GuestGate.open({ ...guest, file }, model) },
    shadow: shadow && { path: shadow.file, check: (file) => GuestGate.open({ ...shadow, file }, model) },
    data:
      guest === null || dataFile === undefined
        ? null
        : { path: dataFile, check: (file) => GuestGate.open({ ...guest, dataFile: file }) },
  };
}
