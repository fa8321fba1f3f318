import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ConnectionSecrets } from "./connection-secrets.ts";
import type { ConnectionDefinition } from "./flow-definition.ts";

const password = "SECRET0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

function secretsOf(settings: Record<string, string>): ConnectionSecrets {
  const connection = { system: "postgresql", settings } as unknown as ConnectionDefinition;
  return new ConnectionSecrets(connection, { env: {}, directory: "." });
}

describe("a password in a setting that is not secret", () => {
  for (const name of ["host", "user", "database"]) {
    it(`is rejected, and not quoted, if ${name} is a URL`, () => {
      assert.throws(
        () => secretsOf({ [name]: `postgresql://ann:${password}@db/plant` }).resolve(),
        ({ message }: Error) => message.startsWith(`${name}: expected`) && !message.includes("SECRET"),
      );
    });
  }

  for (const user of ["ann:SECRET20", `ann:${password}`, `ann:${password}@db`, `ann password:${password}`]) {
    it(`is redacted when the server truncates the name ${user.slice(0, 16)} (${user.length} characters)`, () => {
      const secrets = secretsOf({ user });
      secrets.resolve();
      assert.doesNotMatch(secrets.redact(`role "${user.slice(0, 63)}" does not exist`), /SECRET/);
    });
  }
});
