import { shellWord } from "../../../foundation/base/mod.ts";
import type { Config } from "../../../foundation/config/mod.ts";
import type { WantedUser } from "../../../security/authentication/mod.ts";
import type { ApiOptions } from "../api-connection.ts";
import { readHint } from "../read-hint.ts";
import { safeText } from "../safe-text.ts";

/** Warns after a change of secrets, unless the broker is known to disconnect the clients that use the old secrets. */
export async function warnOfOldConnections(
  [user, other]: readonly WantedUser[],
  { tenant, ...options }: ApiOptions & { readonly path?: string },
): Promise<void> {
  const settings = options.path === undefined ? await readHint<{ readonly config: Config }>(options, "/config") : null;
  if (user === undefined || settings?.config.auth.disconnect_on_password_change === true) return;
  const name = other === undefined ? safeText(shellWord(user.userName)) : "NAME";
  const scope = (user.tenant ?? tenant) === undefined ? "" : ` --tenant ${user.tenant ?? tenant}`;
  process.stderr.write(
    "akasa: warning: without auth.disconnect_on_password_change, connections with the old secret stay open\n" +
      `  list them: akasa clients --user ${name}${scope}\n  end each:  akasa clients disconnect CLIENT${scope}\n`,
  );
}
