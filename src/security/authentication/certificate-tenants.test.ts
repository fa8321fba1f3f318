import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfig } from "../../foundation/config/mod.ts";
import { loginTenantsOf, missedTenant } from "./certificate-tenants.ts";

test("a certificate without a tenant is outside its user's tenant even before a listener trusts the CA", () => {
  assert.equal(missedTenant(loginTenantsOf(createConfig({})), ["acme"]), "acme");
});
