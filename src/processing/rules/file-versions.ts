// The upload, promotion and rollback of the files of a rule or a flow.
import { statSync } from "node:fs";

import {
  AkasaError,
  type CheckedFile,
  contentBefore,
  contentOf,
  type FileWriter,
  previousOf,
} from "../../foundation/base/mod.ts";
import { isWebAssembly, modelFormatOf } from "../../foundation/config/mod.ts";
import type { RuleChange } from "../../mqtt/hooks/mod.ts";

/** A file that an upload can replace. */
export interface ReplaceableFile {
  readonly path: string;
  /** Rejects with an AkasaError if the file at `candidate` cannot be used. */
  readonly check: (candidate: string) => Promise<unknown>;
}

/** The files among which a change chooses. `module` is a WebAssembly module or a model. */
export interface VersionedFiles extends Readonly<
  Partial<Record<"definition" | "module" | "shadow" | "data", ReplaceableFile | null>>
> {
  /** The subject of error messages, such as `the rule guard`. */
  readonly owner: string;
}

/** A rollback restores the file that was replaced last. @throws AkasaError if the file is missing or invalid */
export async function changeVersion(
  { owner, definition = null, module = null, shadow = null, data = null }: VersionedFiles,
  change: RuleChange,
  write: FileWriter,
): Promise<CheckedFile> {
  const needed = (file: ReplaceableFile | null, what: string): ReplaceableFile => {
    if (file !== null) return file;
    throw new AkasaError("usage", `${owner} has no ${what} in the configuration`);
  };
  const replace = ({ path, check }: ReplaceableFile, content: Uint8Array): Promise<CheckedFile> =>
    write(path, content, check);
  switch (change.action) {
    case "replace": {
      const isBinary = isWebAssembly(change.content) || modelFormatOf(change.content) !== null;
      const isModule = definition === null || (module !== null && (change.content.length === 0 || isBinary));
      return replace(needed(isModule ? module : definition, "file"), change.content);
    }
    case "shadow":
      return replace(needed(shadow, "`shadow` module"), change.content);
    case "data":
      return replace(needed(data, "`data` file"), change.content);
    case "promote": {
      const content = await contentOf(needed(shadow, "`shadow` module").path);
      return replace(needed(module, "file"), content);
    }
    case "back": {
      const files = [definition, module, data].filter((file) => file !== null);
      const latest = needed(files.toSorted((one, other) => replacedAt(other) - replacedAt(one))[0] ?? null, "file");
      return replace(latest, await contentBefore(latest.path));
    }
  }
}

function replacedAt({ path }: ReplaceableFile): number {
  return statSync(previousOf(path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
