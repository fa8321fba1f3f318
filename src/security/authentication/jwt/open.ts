import { assert, type Logger } from "../../../foundation/base/mod.ts";
import type { Authenticator } from "../authenticator.ts";
import type { JwtDependencies, JwtOptions } from "./authenticator.ts";
import type { TokenKeys } from "./token-keys.ts";

/** The source of verification keys. Exactly one of the first three fields is not null. */
export interface TokenKeySource {
  readonly secretFile: string | null;
  readonly keysFile: string | null;
  readonly keysUrl: string | null;
  /** Seconds after which the keys of a URL are fetched again. */
  readonly cacheSeconds: number;
}

/** Dependencies of {@link openJwtAuthenticator}. */
export interface JwtOpening extends JwtDependencies {
  readonly logger: Logger;
  /** Called after the keys have changed. */
  readonly onChange?: () => void;
}

/**
 * Opens a JWT authenticator. The JWT library is loaded on demand to keep startup fast.
 *
 * @throws AkasaError `file_missing`, `file_unreadable`, `file_malformed`
 */
export async function openJwtAuthenticator(
  source: TokenKeySource,
  options: JwtOptions,
  services: JwtOpening,
): Promise<Authenticator> {
  const { JwtAuthenticator } = await import("./authenticator.ts");
  return new JwtAuthenticator(await openTokenKeys(source, services), options, services);
}

async function openTokenKeys(source: TokenKeySource, services: JwtOpening): Promise<TokenKeys> {
  const { secretFile, keysFile, keysUrl: url, cacheSeconds } = source;
  if (secretFile !== null) {
    const { SecretFile } = await import("./secret-file.ts");
    return SecretFile.open(secretFile, services);
  }
  if (keysFile !== null) {
    const { KeyFile } = await import("./key-file.ts");
    return KeyFile.open(keysFile, services);
  }
  assert(url !== null, "the configuration is checked: tokens have keys");
  const { KeyUrl } = await import("./key-url.ts");
  return KeyUrl.open({ url, cacheSeconds }, services);
}
