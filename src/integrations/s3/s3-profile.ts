// Reads a profile from the shared credentials and config files of the AWS tools.
import { existsSync } from "node:fs";
import { readCredentialFile } from "../../sink.ts";
import { credentialError } from "../requests/credential-input.ts";

/** The paths of the shared files. Null: that file is not used. */
export interface SharedFiles {
  readonly credentials: string | null;
  readonly config: string | null;
  /** If false, a missing file counts as empty. */
  readonly mustExist: boolean;
}

/**
 * Returns the settings of a profile, with lower-case names. The credentials file overrides the config file.
 * @throws SetupError if a file cannot be read, or if neither file has the profile
 */
export function readProfile(name: string, { credentials, config, mustExist }: SharedFiles): Map<string, string> {
  const read = (key: string, path: string | null, sections: readonly string[]): (readonly [string, string])[] =>
    path === null || (!mustExist && !existsSync(path)) ? [] : settingsIn(readCredentialFile(key, path), sections);
  const settings = new Map([
    ...read("config_file", config, name === "default" ? [name, `profile ${name}`] : [`profile ${name}`]),
    ...read("credentials_file", credentials, [name]),
  ]);
  if (settings.size > 0) return settings;
  throw credentialError("profile: not found in the shared files; check profile, credentials_file and config_file");
}

/** The settings of the sections with these names. */
function settingsIn(text: string, sections: readonly string[]): (readonly [string, string])[] {
  const settings: (readonly [string, string])[] = [];
  let isWanted = false;
  /** Indentation of the last setting without a value, such as `s3 =`. Lines that are indented further belong to it. */
  let parentIndent = Infinity;
  for (const line of text.split(/\r\n?|\n/)) {
    const content = line.replace(/(?:^|\s)[#;].*/, "").trim();
    const indent = line.length - line.trimStart().length;
    const section = /^\[(.*)\]/.exec(content)?.[1];
    if (section !== undefined) {
      isWanted = sections.includes(section.trim().replace(/^profile\s+["']?(.*?)["']?$/, "profile $1"));
      parentIndent = Infinity;
    } else if (isWanted && content.includes("=") && indent <= parentIndent) {
      const separator = content.indexOf("=");
      const value = content.slice(separator + 1).trim();
      parentIndent = value === "" ? indent : Infinity;
      if (value !== "") settings.push([content.slice(0, separator).trim().toLowerCase(), value]);
    }
  }
  return settings;
}
