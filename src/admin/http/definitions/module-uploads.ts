import { modulePathOf } from "../../../foundation/config/mod.ts";
import type { ConfiguredFiles } from "../files/configured-files.ts";
import { type DefinitionFile, swapModuleFile } from "./definition-file.ts";
import type { ModuleOwnerKind } from "./definition-kinds.ts";

/**
 * The files that were uploaded for the next definition of a rule or flow. They are deleted if that definition is
 * rejected. A file that an operator has copied to the directory is never among them.
 */
export class ModuleUploads {
  readonly kind: ModuleOwnerKind;
  readonly #broker: ConfiguredFiles["broker"];
  readonly #paths = new Set<string>();

  constructor(broker: ConfiguredFiles["broker"], kind: ModuleOwnerKind) {
    this.#broker = broker;
    this.kind = kind;
  }

  /** Returns the nodes that lack the file. @throws Problem if it cannot be written */
  async add(path: string, content: Uint8Array): Promise<readonly string[]> {
    const unapplied = await swapModuleFile(this.#broker, { noun: this.kind.noun, path }, content);
    this.#paths.add(path);
    return unapplied;
  }

  /** Deletes the uploads for a definition, except those that are in use. */
  async discard(file: DefinitionFile): Promise<void> {
    for (const option of this.kind.options) {
      const path = modulePathOf(file.path, option);
      if (!this.#paths.delete(path) || (await this.kind.isInUse(file, option))) continue;
      await swapModuleFile(this.#broker, { noun: this.kind.noun, path }, null).catch(() => {
        // The caller reports why the definition was rejected. An unused file has no effect.
      });
    }
  }
}
