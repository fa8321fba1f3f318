// Finds the local files that a module or a Protocol Buffers schema imports. It matches text and runs no code, so a path
// that a module computes is not found.

import { readFileSync, statSync } from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, join, resolve } from "node:path";
import { decodeText } from "../../../foundation/base/mod.ts";

const moduleImport = /(?:\bfrom|\bimport|\bimport\s*\(|\brequire\s*\()\s*["']([^"'\s]+)["']/g;
/** A data file beside a module, as in `new URL("model.onnx", import.meta.url)`. */
const moduleAsset =
  /(?:URL\(\s*["']([^"'\n]+)["']\s*,\s*import\.meta\.url|import\.meta\.dirname\s*,\s*["']([^"'\n]+)["'])/g;

/** @param omissions receives the packages that the module imports */
export function importsOfModule(path: string, omissions: Set<string>): string[] {
  if (!/\.[cm]?[jt]s$/.test(path)) return [];
  const text = decodeText(readFileSync(path));
  const names = Array.from(text.matchAll(moduleImport), ([, name = ""]) => name);
  const isLocal = (name: string): boolean => name.startsWith(".");
  for (const name of names) {
    if (!isLocal(name) && !isBuiltin(name) && name !== "akasa") omissions.add(`${name}, which ${path} imports`);
  }
  const assets = Array.from(text.matchAll(moduleAsset), ([, url, name]) => url ?? name ?? "");
  return [...names.filter(isLocal), ...assets].flatMap((name) => {
    const file = resolve(dirname(path), name);
    return [file, `${file}.js`, `${file}.json`, join(file, "index.js")].find(isFile) ?? [];
  });
}

/** Searches like the decoder: from the folder of the importing file upwards, and then from that of the first file. */
export function importsOfProto(path: string, first: string): string[] {
  const imports = decodeText(readFileSync(path)).matchAll(/\bimport\s+(?:public\s+|weak\s+)?["']([^"']+\.proto)["']/g);
  const folders = [...ancestorsOf(path), ...ancestorsOf(first)];
  return [...imports].flatMap(([, name = ""]) => folders.map((folder) => join(folder, name)).find(isFile) ?? []);
}

function ancestorsOf(path: string): string[] {
  const parent = dirname(path);
  return parent === path ? [] : [parent, ...ancestorsOf(parent)];
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    // The text only looked like a path.
    return false;
  }
}
