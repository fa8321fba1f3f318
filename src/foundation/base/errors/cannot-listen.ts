import { AkasaError } from "./akasa-error.ts";

/** Details of a listener for its error message. */
export interface ListenHints {
  /** The configuration key of the address. */
  readonly key?: string;
  /** The likely cause of a permission error. */
  readonly denied?: string;
  readonly cause?: unknown;
}

/**
 * Returns the error for a failed listen, with the cause and the remedy.
 * @param code the system error code, such as `EADDRINUSE`
 * @param where the requested address
 * @returns AkasaError `address_in_use`, `permission_denied`, `address_not_available`
 */
export function cannotListen(code: string, where: string, hints: ListenHints = {}): AkasaError {
  const { key, denied, cause } = hints;
  const named = key === undefined ? where : `${where} (${key})`;
  const options = cause === undefined ? {} : { cause };
  switch (code) {
    case "EADDRINUSE": {
      const other = key === undefined ? "another address" : `another address for ${key}`;
      return new AkasaError("address_in_use", `${where} is in use: stop the other server or choose ${other}`, options);
    }
    case "EACCES":
    case "EPERM": {
      const hint = denied === undefined ? "" : `: ${denied}`;
      return new AkasaError("permission_denied", `no permission to listen on ${named}${hint}`, options);
    }
    default:
      return new AkasaError("address_not_available", `cannot listen on ${named}: ${code}`, options);
  }
}
