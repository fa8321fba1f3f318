import { AkasaError, loadTextFile, WatchedFile, type WatchedFileDependencies } from "../base/mod.ts";
import type { Authenticator } from "./authenticator.ts";

/**
 * Reads `anonymous_file`, and returns true if it allows anonymous clients. A missing file denies them.
 * @throws AkasaError `file_unreadable`, `file_malformed`
 */
export async function readAnonymousFile(path: string): Promise<boolean> {
  let word: string;
  try {
    word = (await loadTextFile(path, { bytesMax: 1024 })).trim();
  } catch (error) {
    if (error instanceof AkasaError && error.code === "file_missing") return false;
    throw error;
  }
  if (word !== "allow" && word !== "deny") throw new AkasaError("file_malformed", `${path}: expected allow or deny`);
  return word === "allow";
}

/** Opens and watches `anonymous_file`. @throws AkasaError as {@link readAnonymousFile} */
export function watchAnonymousFile(path: string, services: WatchedFileDependencies): Promise<WatchedFile<boolean>> {
  const fields = (allowed: boolean): { readonly allowed: boolean } => ({ allowed });
  const options = {
    path,
    name: "anonymous access file",
    read: readAnonymousFile,
    fields,
    stays: "the previous setting",
  };
  return WatchedFile.open(options, services);
}

/** Returns an authenticator that acts as `anonymous` while the file allows anonymous clients. */
export function whileAllowed(file: WatchedFile<boolean>, anonymous: Authenticator): Authenticator {
  return {
    authenticate: (request) => (file.content ? anonymous.authenticate(request) : { kind: "unknown" }),
    mayKnowUser: () => file.content,
    close: () => anonymous.close(),
  };
}
