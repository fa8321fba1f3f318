// A join copies the files that a flow, rule or connection names, and changes their paths in its copy of the definition.
// The version in etcd has the paths of the node that wrote it.
import { existsSync } from "node:fs";
import { isAbsolute, resolve, sep } from "node:path";
import { decodeText } from "../../foundation/base/mod.ts";
import {
  connectionFileReferences,
  type FileReference,
  patchYaml,
  readYaml,
  referenceAt,
  stringsIn,
  valueAt,
} from "../../foundation/config/mod.ts";

const moduleKey = /^(?:steps\.\d+\.)?(?:wasm|model|module|shadow|decode\.(?:\d+\.)?protobuf)$/;

/**
 * Returns a definition in which each path of another machine is replaced by the path of this node's copy. Only a path
 * that the current file already has is inserted.
 * @param base the directory to which the paths are relative
 */
export function withLocalPaths(base: string, content: Buffer, current: Buffer): Buffer {
  const text = decodeText(content);
  const { values, problems } = readYaml(text);
  if (problems.length > 0) return content;
  const known = referencesIn(readYaml(decodeText(current)).values);
  const adapted = structuredClone(values);
  let isChanged = false;
  for (const { key, role, file, written, syntax } of referencesIn(values)) {
    const path = resolve(base, file);
    // The cluster may yet deliver a module inside the directory.
    if ((!isAbsolute(file) && !file.startsWith("..")) || existsSync(path)) continue;
    const copy = known.find((own) => {
      const ownPath = resolve(base, own.file);
      return own.role === role && own.syntax === syntax && (isCopy(ownPath, path) || isCopy(path, ownPath));
    });
    if (copy === undefined || copy.written === written) continue;
    const value = String(valueAt(adapted, key)).split(written).join(copy.written);
    Reflect.set(valueAt(adapted, key.slice(0, -1)) as object, key.at(-1) ?? "", value);
    isChanged = true;
  }
  return isChanged ? Buffer.from(patchYaml(text, adapted)) : content;
}

function referencesIn(values: unknown): FileReference[] {
  const modules = stringsIn(values).filter(([key]) => moduleKey.test(key.join(".")));
  return [...modules.map(([key, file]) => referenceAt(key, file)), ...connectionFileReferences(values)];
}

/** A copy keeps the end of the original's path, below one of the two folders that a join writes. */
function isCopy(copy: string, original: string): boolean {
  const parts = copy.split(sep);
  const folder = parts.findLastIndex((part) => part === "akasa-files" || part === "managed");
  return folder >= 0 && original.endsWith(sep + parts.slice(folder + 1).join(sep));
}
