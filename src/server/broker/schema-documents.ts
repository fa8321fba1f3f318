// The `.proto` files in the managed directory, which travel with the flows and rules that need them.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { DocumentFile } from "../cluster/mod.ts";

/** The beginning of a schema's ID, which continues with its path in the managed directory. */
export const schemaPrefix = "schemas/";

/** Flows write any number of files there. */
const outputId = `${schemaPrefix}flows/output`;

/** Returns null unless the ID names a `.proto` file inside the directory. */
export function schemaDocument(managed: string, id: string): DocumentFile | null {
  const parts = id.split("/").slice(1);
  if (!id.startsWith(schemaPrefix) || !id.endsWith(".proto") || !parts.every(isPlainName)) return null;
  return { id, path: join(managed, ...parts), isRemovable: true, isOptional: true, isDependency: true };
}

/** Lists the `.proto` files in the directory and its subdirectories. */
export function schemaDocuments(managed: string, prefix: string = schemaPrefix): DocumentFile[] {
  try {
    return readdirSync(join(managed, prefix.slice(schemaPrefix.length)), { withFileTypes: true }).flatMap((entry) => {
      const id = prefix + entry.name;
      if (!entry.isDirectory()) return schemaDocument(managed, id) ?? [];
      return isPlainName(entry.name) && id !== outputId ? schemaDocuments(managed, `${id}/`) : [];
    });
  } catch {
    // A definition that needs a file of an unreadable directory reports that.
    return [];
  }
}

/** Excludes hidden files, `..`, and the space that separates the parts of a key in etcd. */
function isPlainName(name: string): boolean {
  return /^[^.\s\\\0][^\s\\\0]*$/.test(name);
}
