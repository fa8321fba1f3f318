import { AkasaError, loadTextFile, WatchedFile, type WatchedFileDependencies } from "../../foundation/base/mod.ts";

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
export function watchAnonymousFile(
  path: string,
  services: WatchedFileDependencies & { readonly onChange?: () => void },
): Promise<WatchedFile<boolean>> {
  const fields = (allowed: boolean): { readonly allowed: boolean } => ({ allowed });
  const options = {
    path,
    name: "anonymous access file",
    read: readAnonymousFile,
    fields,
    stays: "the previous setting",
    onChange: () => services.onChange?.(),
  };
  return WatchedFile.open(options, services);
}
