import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { test } from "node:test";
import { freePort } from "../../../../test/kit/free-ports.ts";
import { needsOpenssl, TestAuthority } from "../../../../test/kit/test-certificates.ts";
import { ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import { probePeer, bootstrapStep, type ProbeResult, serveEmptyStatus } from "./bootstrap.ts";

/** Stands still, so that no probe times out. */
const clock = new ManualClock();
const founders = ["http://a:2", "http://b:2", "http://c:2"];
const own = "http://a:2";
const silent: ProbeResult = { kind: "silent", reason: "no answer" };
const empty: ProbeResult = { kind: "empty", founders: founders.toReversed() };
const beginning: ProbeResult = { kind: "member", members: founders.map((url) => ({ peerURLs: [url] })) };
const running: ProbeResult = {
  kind: "member",
  members: founders.map((url) => ({ peerURLs: [url], clientURLs: [url] })),
};

test("a node without data begins no cluster because the others are silent: they may have one", () => {
  assert.equal(bootstrapStep(own, founders, [silent, silent]).kind, "wait");
});

test("an empty majority waits for the last founder, unless the operator allows a majority", () => {
  assert.equal(bootstrapStep(own, founders, [empty, silent]).kind, "wait");
  assert.equal(bootstrapStep(own, founders, [empty, silent], "majority").kind, "found");
  assert.equal(bootstrapStep(own, founders, [silent, silent], "majority").kind, "wait");
  assert.equal(bootstrapStep(own, founders, [empty, running], "majority").kind, "join");
});

test("a cluster bootstraps when all founders are empty, or one founder has learned that they are", () => {
  assert.equal(bootstrapStep(own, founders, [empty, empty]).kind, "found");
  assert.equal(bootstrapStep(own, founders, [beginning, silent]).kind, "found");
  assert.equal(bootstrapStep(own, [own], []).kind, "found");
});

test("one node that has run outweighs a majority of empty ones", () => {
  assert.equal(bootstrapStep(own, founders, [empty, running]).kind, "join");
});

test("nodes with different lists begin no cluster together", () => {
  const other: ProbeResult = { kind: "empty", founders: founders.slice(0, 2) };
  assert.equal(bootstrapStep(own, founders, [other, silent], "majority").kind, "wait");
});

test("a node that has data, or only serves clients, begins no cluster", () => {
  assert.equal(bootstrapStep(own, [], [empty, empty]).kind, "wait");
});

test("an empty node says so until its member takes the port", async () => {
  const port = await freePort();
  const ask = (): Promise<ProbeResult> => probePeer(`http://127.0.0.1:${port}`, { tls: null, clock });
  const saying = await serveEmptyStatus({
    host: "127.0.0.1",
    port,
    founders,
    tls: null,
    logger: silentLogger,
    onCalled: () => {},
  });
  assert.deepEqual(await ask(), { kind: "empty", founders });
  await saying[Symbol.asyncDispose]();
  assert.equal((await ask()).kind, "silent");
});

const tlsTest = { ...needsOpenssl, timeout: 10_000 };

test("an empty node does not wait for a caller that is in its TLS handshake", tlsTest, async () => {
  const authority = new TestAuthority();
  const { certFile, keyFile } = authority.server();
  const [ca = "", cert = "", key = ""] = [authority.caFile, certFile, keyFile].map((file) =>
    readFileSync(file, "utf8"),
  );
  const slot = { host: "127.0.0.1", port: await freePort(), tls: { ca, cert, key } };
  const saying = await serveEmptyStatus({ ...slot, founders, logger: silentLogger, onCalled: () => {} });
  const caller = connect(slot).resume();
  await once(caller, "connect");
  // Callers are taken in their order.
  assert.equal((await probePeer(`https://127.0.0.1:${slot.port}`, { ...slot, clock })).kind, "empty");
  await Promise.all([saying[Symbol.asyncDispose](), once(caller, "close")]);
});
