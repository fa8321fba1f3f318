import { join } from "node:path";

/** Files that the import writes next to the new configuration. */
export class GeneratedFiles {
  /** By absolute path. */
  readonly contents: Map<string, string> = new Map();
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Returns the path of the new file: `mosquitto.EXTENSION`, then `mosquitto-2.EXTENSION`, and so on. */
  add(extension: string, content: string): string {
    const number = [...this.contents.keys()].filter((path) => path.endsWith(`.${extension}`)).length + 1;
    const path = join(this.#folder, `mosquitto${number === 1 ? "" : `-${number}`}.${extension}`);
    this.contents.set(path, content);
    return path;
  }
}
