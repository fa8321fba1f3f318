import assert from "node:assert/strict";
import { test } from "node:test";
import { readAnswer } from "./answer.ts";

function tenantOf(tenant: unknown): string | undefined {
  const verdict = readAnswer(JSON.stringify({ result: "allow", tenant }), "ann", 0);
  return verdict.kind === "accepted" ? verdict.tenant : verdict.kind;
}

test("a response sets the client's tenant, and an invalid tenant refuses the client", () => {
  assert.deepEqual(["acme", null, undefined].map(tenantOf), ["acme", undefined, undefined]);
  for (const tenant of ["", "a/b", 7, {}]) assert.equal(tenantOf(tenant), "refused");
});
