import { readTextFile, WatchedFile, type WatchedFileDependencies, AkasaError } from "../../../foundation/base/mod.ts";

const options = { missing: "bearer token file not found", bytesMax: 1024 * 1024 };

/**
 * Watches a file whose first line is the bearer token of an HTTP authenticator.
 *
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`
 */
export function openBearer(path: string, services: WatchedFileDependencies): Promise<WatchedFile<string>> {
  const watched = {
    path,
    name: "bearer token",
    read: () => {
      const token =
        readTextFile(path, options)
          .trimStart()
          .split(/[\r\n]/)[0]
          ?.trim() ?? "";
      if (/^[\x21-\x7e]+$/.test(token)) return token;
      throw new AkasaError("file_malformed", `${path}: the first line is not a token`);
    },
    fields: () => ({}),
    stays: "the previous contents",
  };
  return WatchedFile.open(watched, services);
}
