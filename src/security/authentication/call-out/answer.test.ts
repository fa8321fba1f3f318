import assert from "node:assert/strict";
import { test } from "node:test";
import { readAnswer, type TenantSource } from "./answer.ts";

function tenantOf(fields: object, source: TenantSource): string | undefined {
  const verdict = readAnswer(JSON.stringify({ result: "allow", ...fields }), "ann", 0, source);
  return verdict.kind === "accepted" ? verdict.tenant : verdict.kind;
}

test("the configured field sets the client's tenant, and a missing or invalid tenant refuses the client", () => {
  const source = { field: "customer" };
  assert.equal(tenantOf({ customer: "acme", tenant: "zeta" }, source), "acme");
  assert.equal(tenantOf({ customer: null }, source), undefined);
  for (const customer of [undefined, "", "a/b", 7, {}]) assert.equal(tenantOf({ customer }, source), "refused");
});

test("without a configured field, a tenant in the response is ignored and reported", () => {
  let ignored = 0;
  const source = { field: null, onIgnored: () => void ignored++ };
  for (const tenant of ["acme", "Acme Inc.", 7, null, undefined]) assert.equal(tenantOf({ tenant }, source), undefined);
  assert.equal(ignored, 3);
});
