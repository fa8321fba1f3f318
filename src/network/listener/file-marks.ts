import { errorDetail } from "../../foundation/base/mod.ts";
import type { TlsMarks } from "./tls-credential.ts";
import { TlsMaterial, type TlsSettings } from "./tls-material.ts";
import type { TlsReloadOptions } from "./tls-reload.ts";

/** How long the files are used before the next check reads them again. */
const freshMilliseconds = 10_000;

/**
 * Checks stored credentials for a shard that does not open the listener, such as a shard that serves the slot of a
 * failed node. The files are read only for a check. Unreadable files revoke nothing, as on an open listener.
 */
export function fileMarks(
  settings: TlsSettings,
  { name, clock, logger }: Pick<TlsReloadOptions, "name" | "clock" | "logger">,
): Pick<TlsMarks, "isRevoked"> {
  let material: TlsMaterial | null = null;
  let freshUntil = -Infinity;
  return {
    isRevoked(mark, tenant) {
      if (clock.now() >= freshUntil) {
        try {
          material = TlsMaterial.load(settings);
        } catch (error) {
          const problem = errorDetail(error);
          logger.warn("TLS files cannot be read for the check of stored credentials", { listener: name, problem });
        }
        freshUntil = clock.now() + freshMilliseconds;
      }
      return material?.revokesMark(mark, clock.wallTime(), tenant) === true;
    },
  };
}
