import { AkasaError } from "../../../foundation/base/mod.ts";
import { type Config, namedAuthenticators } from "../../../foundation/config/mod.ts";
import type { HookDefinitions } from "../../../mqtt/hooks/mod.ts";

/**
 * Checks that `auth.enable: true` has an authenticator or an `authenticate` hook, without which no client could log in.
 * @param hooks all hooks of the broker
 * @throws AkasaError `config_invalid`
 */
export function requireAuthentication(config: Config, hooks: readonly HookDefinitions[]): void {
  if (!config.auth.enable || namedAuthenticators(config).length > 0) return;
  if (hooks.some((own) => own.authenticate !== undefined)) return;
  throw new AkasaError(
    "config_invalid",
    "auth.password_file: expected a file, because auth.enable is true and no hook has authenticate " +
      "(or set auth.enable: false to let everyone connect)",
  );
}
