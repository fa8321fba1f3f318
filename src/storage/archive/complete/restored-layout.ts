// Maps the locations in a backup to paths on this machine.

import { join, relative, sep } from "node:path";
import { AkasaError, decodeText } from "../../../foundation/base/mod.ts";
import { isMapping, patchYaml, readYaml } from "../../../foundation/config/mod.ts";
import { dataSubfolders, type FileLine, type PathEdit, restoredNames } from "./backup-format.ts";

/** Where the files of a backup go. Methods throw AkasaError `file_malformed` for a location outside the folders. */
export class RestoredLayout {
  readonly #folders: Readonly<Record<"data" | "files", string>>;

  /** @param folders the data directory, and the folder for all other files */
  constructor(folders: Readonly<Record<"data" | "files", string>>) {
    this.#folders = folders;
  }

  pathOf(location: string): string {
    if (!isLocation(location)) throw malformed("names a path outside the restored folder");
    return this.#resolve(location);
  }

  /** Returns what to write for a line. */
  contentOf({ data, edits }: FileLine): Buffer | string {
    const content = Buffer.from(data, "base64");
    if (edits.length === 0) return content;
    const text = decodeText(content);
    return patchYaml(text, this.withPaths(readYaml(text).values, edits));
  }

  /** Returns a copy of a document whose paths lead to the restored files. */
  withPaths(values: Readonly<Record<string, unknown>>, edits: readonly PathEdit[]): Record<string, unknown> {
    // Unlike `structuredClone`, JSON separates the values that YAML aliases share.
    const copy = JSON.parse(JSON.stringify(values)) as Record<string, unknown>;
    for (const { key, written, syntax, location, base } of edits) {
      const [holder, name] = [key.slice(0, -1).reduce<unknown>(ownValue, copy), key.at(-1) ?? ""];
      const text = ownValue(holder, name);
      if (typeof text !== "string") throw malformed("changes a key that does not exist");
      const absolute = this.pathOf(location);
      const path = base === null ? absolute : relativePath(this.#resolve(base), absolute);
      const replacement = {
        value: path,
        secret: `\${file:${path}}`,
        url: `${written.split("=", 1)[0]}=${encodeURIComponent(path).replaceAll("%2F", "/")}`,
      }[syntax];
      Reflect.set(holder as object, name, text.split(written).join(replacement));
    }
    return copy;
  }

  #resolve(location: string): string {
    const [top, ...parts] = location.split("/");
    return join(top === restoredNames.data ? this.#folders.data : this.#folders.files, ...parts);
  }
}

/** True for a location to which a restore may write. */
export function isLocation(location: string): boolean {
  const parts = location.split("/");
  const [top, second] = parts;
  const unsafe = process.platform === "win32" ? /^[. ]*$|[\0\\:]/ : /^\.{0,2}$|\0/;
  if (parts.some((part) => unsafe.test(part))) return false;
  return top === restoredNames.files || (top === restoredNames.data && dataSubfolders.some((name) => name === second));
}

/** Begins with a dot, because a module name without a dot would be a package. */
function relativePath(base: string, target: string): string {
  const path = relative(base, target).replaceAll(sep, "/");
  return path.startsWith("../") ? path : `./${path}`;
}

function ownValue(holder: unknown, name: string): unknown {
  const hasKeys = Array.isArray(holder) || isMapping(holder);
  return hasKeys && Object.hasOwn(holder, name) ? Reflect.get(holder, name) : undefined;
}

/** Returns the error for an invalid backup. */
export function malformed(problem: string): AkasaError {
  return new AkasaError("file_malformed", `the backup is invalid: it ${problem}`);
}
