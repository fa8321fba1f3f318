import { cannotListen, type AkasaError } from "../../foundation/base/mod.ts";
import type { ListenAddress } from "./listening-socket.ts";

/** Returns the error for a failed listen. `code` is the system error code, such as `EADDRINUSE`. */
export function listenError(code: string, address: ListenAddress, cause?: Error): AkasaError {
  const hints = cause === undefined ? {} : { cause };
  if (address.kind === "tcp") return cannotListen(code, `${address.host}:${address.port}`, hints);
  // libuv also reports EACCES if the directory is missing.
  return cannotListen(code, address.path, { ...hints, denied: "its folder does not exist or may not be written to" });
}
