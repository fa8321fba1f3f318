import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import { finishNow, ManualClock, type Peer } from "../../../foundation/base/mod.ts";
import { AuthenticationCounters } from "../authentication-counters.ts";
import type { Verdict } from "../authenticator.ts";
import { generateSecret, hashPassword } from "../password-hash.ts";
import { type PasswordAttempt, PasswordChecks } from "./password-checks.ts";

const peer: Peer = { address: "127.0.0.1", port: 1, proxy: null, tls: null, certificate: null, identity: null };
const accepted: Verdict = { kind: "accepted", userName: "ann" };
const password = Buffer.from("secret");
const slow = { kind: "scrypt", cost: 1024, blockSize: 8, parallelization: 1 } as const;
const attempt: PasswordAttempt = { request: { peer }, userName: "ann", password, stored: hashPassword(password, slow) };

/** Any second slow check is refused as busy. */
function openChecks(context: TestContext): PasswordChecks {
  const limits = { concurrentMax: 1, waitingMax: 0 };
  const services = { clock: new ManualClock(), limits, counters: new AuthenticationCounters(), verifiedMax: 10 };
  const checks = new PasswordChecks(services);
  context.after(() => checks.close());
  return checks;
}

it("a retry shares the running check, whose result outlives both clients", async (context) => {
  const checks = openChecks(context);
  let isWaiting = true;
  const leaving = { ...attempt, request: { peer, isWaiting: () => isWaiting } };
  const verdicts = [checks.check(leaving, accepted), checks.check(leaving, accepted)];
  isWaiting = false;
  for (const verdict of verdicts) assert.equal(await verdict, accepted);
  assert.equal(checks.check(attempt, accepted), accepted);
});

it("a verified password counts only while its user exists with the same hash", async (context) => {
  const checks = openChecks(context);
  await checks.check(attempt, accepted);
  assert.equal(checks.isKnownToMatch({ ...attempt, password: Buffer.from("other") }), false);
  assert.equal(checks.isKnownToMatch({ ...attempt, stored: hashPassword(password, slow) }), false);
  finishNow(checks.keepUsers(() => false));
  assert.equal(checks.isKnownToMatch(attempt), false);
});

it("fast hashes are checked while the queue for slow hashes is full", async (context) => {
  const checks = openChecks(context);
  const running = checks.check(attempt, accepted);
  const { secret, entry } = generateSecret();
  assert.equal(checks.check({ ...attempt, password: Buffer.from(secret), stored: entry }, accepted), accepted);
  const stored = hashPassword(password, { kind: "pbkdf2", digest: "sha512", iterations: 1000 });
  assert.equal(await checks.check({ ...attempt, userName: "bob", stored }, accepted), accepted);
  await running;
});

it("a chosen password cannot get the hash for generated secrets", () => {
  assert.throws(() => hashPassword(password, { kind: "generated" }), /only generateSecret/);
});
