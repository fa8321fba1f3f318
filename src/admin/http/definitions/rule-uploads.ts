import { moduleOptions, modulePathOf, readYaml } from "../../../foundation/config/mod.ts";
import type { ConfiguredFiles } from "../files/configured-files.ts";
import { type DefinitionFile, readDefinitionFile, swapModuleFile } from "./definition-file.ts";

/**
 * The files that were uploaded for a rule's next definition. They are deleted if that definition is rejected. A file
 * that an operator has copied to the directory is never among them.
 */
export class RuleUploads {
  readonly #broker: ConfiguredFiles["broker"];
  readonly #paths = new Set<string>();

  constructor(broker: ConfiguredFiles["broker"]) {
    this.#broker = broker;
  }

  add(path: string): void {
    this.#paths.add(path);
  }

  /** Deletes a rule's uploads, except those that its present definition names. */
  async discard({ document, path }: DefinitionFile): Promise<void> {
    for (const option of moduleOptions) {
      const upload = modulePathOf(path, option);
      if (!this.#paths.delete(upload) || option in readYaml(readDefinitionFile(document, path).text).values) continue;
      await swapModuleFile(this.#broker, upload, null).catch(() => {
        // The caller reports why the definition was rejected. An unused file has no effect.
      });
    }
  }
}
