import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualClock, type SharedText } from "../../../foundation/base/mod.ts";
import { loadSigning } from "../../../network/ca/mod.ts";
import { formatJoinToken, parseJoinToken } from "./join-protocol.ts";
import { JoinTokens } from "./join-tokens.ts";

let stored: string | null = null;
const shared: SharedText = {
  read: async () => ({ text: stored, version: stored ?? "" }),
  async replace(version, text) {
    if (version !== (stored ?? "")) return false;
    stored = text;
    return true;
  },
};
const clock = new ManualClock();
const { newKey } = await loadSigning();
const tokens = new JoinTokens(() => shared, await newKey("ecdsa"), clock);
const use = (secret: string, attempt: string, node = "a"): Promise<void> =>
  tokens.use({ secret, attempt, node, isWitness: false }, () => {});

test("only one of two machines that use a token concurrently succeeds", async () => {
  const { secret } = await tokens.create(60);
  const results = await Promise.allSettled([use(secret, "first"), use(secret, "second")]);
  assert.deepEqual(
    results.map(({ status }) => status),
    ["fulfilled", "rejected"],
  );
});

test("a machine can repeat its join, but not under another name or after the expiry", async () => {
  const { secret } = await tokens.create(60);
  await use(secret, "first");
  await use(secret, "first");
  await assert.rejects(use(secret, "first", "b"), /already been used/);
  clock.advance(60_000);
  await assert.rejects(use(secret, "first"), /has expired/);
});

test("a token that was stored without the cluster CA's key is unknown", async () => {
  const { secret } = await new JoinTokens(() => shared, await newKey("ecdsa"), clock).create(60);
  await assert.rejects(use(secret, "first"), /unknown/);
});

test("a change in etcd cannot extend a token", async () => {
  const { secret, expiresAt } = await tokens.create(60);
  stored = String(stored).replaceAll(`:${expiresAt}`, `:${expiresAt + 1}`);
  await assert.rejects(use(secret, "first"), /unknown/);
});

test("a witness cannot repeat its join as a node", async () => {
  const { secret } = await tokens.create(60);
  await tokens.use({ secret, attempt: "first", node: "a", isWitness: true }, () => {});
  await assert.rejects(use(secret, "first"), /already been used/);
});

test("a refused join leaves its token unused", async () => {
  const { secret } = await tokens.create(60);
  await assert.rejects(
    tokens.use({ secret, attempt: "first", node: "a", isWitness: false }, () => assert.fail("running")),
    /running/,
  );
  await use(secret, "second", "b");
});

test("a caller with an unknown token learns nothing about the nodes", () =>
  assert.rejects(
    tokens.use({ secret: "guess", attempt: "first", node: "a", isWitness: false }, () => assert.fail("running")),
    /unknown/,
  ));

test("the cluster does not store a token's secret", async () => {
  const { secret } = await tokens.create(60);
  assert.equal(stored?.includes(secret), false);
});

test("a token survives line breaks, and a truncated token is an error", async () => {
  const { certificate: ca } = await (await loadSigning()).newAuthority("cluster", "ecdsa", Date.UTC(2030));
  const { secret } = await tokens.create(60);
  const token = formatJoinToken({ secret, ca });
  assert.equal(formatJoinToken(parseJoinToken(`\uFEFF${token.replaceAll(/.{80}/g, "$&\r\n")} `)), token);
  for (const length of [0, 29, 30, 200]) assert.throws(() => parseJoinToken(token.slice(0, length)), /incomplete/);
});
