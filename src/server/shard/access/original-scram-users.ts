import {
  addUser,
  credentialOf,
  type ScramCredential,
  type ScramMechanism,
  type ScramUsers,
} from "../../../security/authentication/mod.ts";
import { assert, type Logger } from "../../../foundation/base/mod.ts";
import type { Config } from "../../../foundation/config/mod.ts";

/** Bytes of a salted password of SCRAM-SHA-256. */
const saltedBytes = 32;

/**
 * Reads the `scram_users` key of the Rust original. Its salted passwords are enough to log in, so only the derived
 * SCRAM credentials are kept.
 */
export function originalScramUsers(config: Config, logger: Logger): ScramUsers {
  const users = new Map<ScramMechanism, Map<string, ScramCredential>>();
  for (const [userName, { hashed_password, salt, iterations }] of Object.entries(config.scram_users)) {
    const salted = Buffer.from(hashed_password, "hex");
    // The original's default configuration has such a user, whose password is public.
    if (salted.length !== saltedBytes) {
      const problem = `hashed_password has ${salted.length} bytes and not the ${saltedBytes} of SCRAM-SHA-256`;
      logger.warn("invalid scram_users entry skipped; user cannot log in", { user: userName, problem });
      continue;
    }
    const credential = credentialOf("SCRAM-SHA-256", { salted, salt: Buffer.from(salt, "hex"), iterations });
    assert(addUser(users, userName, credential), "user names are unique");
  }
  return users;
}
