import { cpSync, existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { AkasaError, withoutSystemEntries } from "../../foundation/base/mod.ts";

const templates = fileURLToPath(new URL("../../../templates", import.meta.url));

/**
 * Copies a project template into a folder, and returns the template's path.
 * @throws AkasaError `usage` if the folder is not empty
 */
export function copyTemplate(name: string, folder: string): string {
  if (existsSync(folder) && withoutSystemEntries(readdirSync(folder)).length > 0) {
    throw new AkasaError("usage", `${folder}: is not empty; expected a new folder`);
  }
  const template = join(templates, name);
  cpSync(template, folder, { recursive: true });
  return template;
}
