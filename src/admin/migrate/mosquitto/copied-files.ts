/** Makes a conversion independent of mosquitto's files, which Akasa's user cannot read and must not change. */
import { readFileSync, statSync } from "node:fs";
import { basename, join } from "node:path";

import {
  configFileReferences,
  connectionFileReferences,
  type FileReference,
  valueAt,
} from "../../../foundation/config/mod.ts";
import { joinAuthorities } from "./authorities.ts";
import type { Conversion } from "./conversion.ts";
import type { Finding } from "./findings.ts";

/** A conversion that refers to copies. */
export interface CopiedConversion extends Conversion {
  readonly copies: readonly Copy[];
}

interface Copy {
  readonly original: string;
  readonly path: string;
  readonly content: string | Buffer;
}

/** The copies for a listener have certbot's names, so that the same command always renews them. */
const listenerFileNames: Readonly<Record<string, string>> = { cert_file: "fullchain.pem", key_file: "privkey.pem" };

/** The public CAs, which the system updates and every user can read. */
const systemAuthorities = /^\/etc\/(?:ssl|pki\/tls)\/certs(?:\/ca-(?:certificates|bundle)\.crt)?$/;

/** Reads the files that a conversion refers to, and replaces their paths with paths in `folder`. Writes nothing. */
export function withCopies(conversion: Conversion, folder: string): CopiedConversion {
  const { config, disabledListeners, flows } = conversion;
  const documents = structuredClone({ config, disabledListeners, flows });
  const copies = new Map<string, Copy>();
  const taken = new Set(conversion.files.keys());
  const notes: Finding[] = [...conversion.notes];
  const copyOf = (reference: FileReference): string | undefined => {
    const { file, role } = reference;
    const fixedName = reference.key[0] === "listeners" ? listenerFileNames[role] : undefined;
    const id = `${fixedName} ${file}`;
    const content = copies.has(id) ? null : contentOf(reference);
    if (content !== null) {
      const name = fixedName ?? basename(file).replaceAll(/[^\w.-]/g, "_");
      let path = join(folder, name);
      if (fixedName === undefined && Object.values(listenerFileNames).includes(name))
        path = join(folder, `${role}-${name}`);
      for (let number = 2; taken.has(path); number++) path = join(folder, `${number}-${name}`);
      taken.add(path);
      copies.set(id, { original: file, path: role === "ca_dir" ? join(path, "authorities.pem") : path, content });
    }
    const path = copies.get(id)?.path;
    return path !== undefined && role === "ca_dir" ? join(path, "..") : path;
  };
  const replace = (values: unknown, references: readonly FileReference[]): void => {
    for (const reference of references) {
      const { key, file, syntax } = reference;
      if (syntax !== "value" || conversion.files.has(file) || systemAuthorities.test(file)) continue;
      // Another program changes this database. In a copy, a removed user would keep its access.
      if (key.at(-2) === "sqlite") notes.push({ line: null, text: `${file} stays in place, and Akasa has to read it` });
      else Reflect.set(valueAt(values, key.slice(0, -1)) as object, key.at(-1) ?? "", copyOf(reference) ?? file);
    }
  };
  for (const values of [documents.config, documents.disabledListeners]) replace(values, configFileReferences(values));
  for (const values of documents.flows.values()) replace(values, connectionFileReferences(values));
  return { ...conversion, ...documents, notes, copies: [...copies.values()] };
}

function contentOf({ file, role }: FileReference): string | Buffer | null {
  if (role === "ca_dir") {
    const joined = joinAuthorities(file, []);
    return joined.ok ? joined.pem : null;
  }
  try {
    return statSync(file).isFile() ? readFileSync(file) : null;
  } catch {
    // The path stays. If an enabled listener or bridge needs the file, the check of the result reports it.
    return null;
  }
}
