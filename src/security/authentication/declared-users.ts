// The users that the configuration declares with plain passwords. They become a password file that exists only in
// memory, so that they log in, and lose their access, like any other user.

import { randomBytes } from "node:crypto";
import {
  AkasaError,
  finishNow,
  type LinedText,
  linesOf,
  readTextFile,
  type Steps,
  type TextFileOptions,
} from "../../foundation/base/mod.ts";
import { importedHash } from "./imported-hash.ts";
import { formatEntry, saltBytes } from "./password-entry.ts";
import { memoryEntry } from "./password-hash.ts";
import { userNameProblem } from "./password-line.ts";
import { userFileOptions } from "./user-file.ts";

/** A key of `auth` that declares users, and its value. */
export interface DeclaredUsers {
  readonly key: "users" | "users_file";
  readonly value: string;
}

/** Read options for `auth.users_file`. */
export const declaredFileOptions: TextFileOptions = userFileOptions("there is no such file (auth.users_file)");

/** The salt stays across reloads, so that an unchanged password does not count as changed. */
let salt: Buffer | undefined;

/**
 * Returns the text of an equivalent password file.
 * @param text the value of `auth.users`, or the content of `auth.users_file`
 * @throws AkasaError `file_malformed`; the message quotes nothing
 */
export function* hashDeclaredUsers(source: DeclaredUsers, text: LinedText): Steps<string> {
  return Array.from(yield* hashesOf(source, text), ([userName, hash]) => `${userName}:${hash}\n`).join("");
}

/** @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed` */
export function declaredNames(source: DeclaredUsers): string[] {
  const text = source.key === "users" ? source.value : readTextFile(source.value, declaredFileOptions);
  return [...finishNow(hashesOf(source, text)).keys()];
}

function* hashesOf({ key, value }: DeclaredUsers, text: LinedText): Steps<Map<string, string>> {
  const hashes = new Map<string, string>();
  for (const line of linesOf(text, key === "users" ? "auth.users" : value)) {
    yield;
    if (line.text === "") continue;
    for (const entry of key === "users" ? line.text.split(",") : [line.text]) {
      const where = key === "users" ? `auth.users: entry ${hashes.size + 1}` : `${value}: line ${line.number}`;
      const malformed = (problem: string): AkasaError => new AkasaError("file_malformed", `${where}: ${problem}`);
      const [userName = "", password = ""] = entry.split(/:(.*)/s).map((part) => part.trim());
      if (password === "")
        throw malformed(
          `expected NAME:PASSWORD${key === "users" ? "; a password with a comma needs auth.users_file" : ""}`,
        );
      const problem = hashes.has(userName) ? "duplicate user name" : userNameProblem(userName);
      if (problem !== null) throw malformed(problem);
      const hash = importedHash(password);
      if (hash !== null && "wrong" in hash)
        throw malformed(`the password is a hash that cannot be used (${hash.wrong})`);
      salt ??= randomBytes(saltBytes);
      hashes.set(userName, hash?.passwordHash ?? formatEntry(memoryEntry(Buffer.from(password), salt)));
    }
  }
  return hashes;
}
