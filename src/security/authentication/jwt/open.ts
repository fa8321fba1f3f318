import { assert, type Logger } from "../../../foundation/base/mod.ts";
import type { Authenticator } from "../authenticator.ts";
import type { JwtDependencies, JwtOptions } from "./authenticator.ts";
import type { TokenKeys } from "./token-keys.ts";

/** The source of verification keys. Exactly one of the first three fields is not null. */
export interface TokenKeySource {
  readonly secret_file: string | null;
  readonly keys_file: string | null;
  readonly keys_url: string | null;
  /** Seconds after which the keys of a URL are fetched again. */
  readonly keys_cache_seconds: number;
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
  options: TokenKeySource & JwtOptions,
  services: JwtOpening,
): Promise<Authenticator> {
  const { JwtAuthenticator } = await import("./authenticator.ts");
  return new JwtAuthenticator(await openTokenKeys(options, services), options, services);
}

async function openTokenKeys(source: TokenKeySource, services: JwtOpening): Promise<TokenKeys> {
  const { secret_file, keys_file, keys_url: url, keys_cache_seconds } = source;
  if (secret_file !== null) {
    const { SecretFile } = await import("./secret-file.ts");
    return SecretFile.open(secret_file, services);
  }
  if (keys_file !== null) {
    const { KeyFile } = await import("./key-file.ts");
    return KeyFile.open(keys_file, services);
  }
  assert(url !== null, "the configuration is checked: tokens have keys");
  const { KeyUrl } = await import("./key-url.ts");
  return KeyUrl.open({ url, cacheSeconds: keys_cache_seconds }, services);
}
