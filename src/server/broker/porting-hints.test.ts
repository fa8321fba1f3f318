import assert from "node:assert/strict";
import { it } from "node:test";

import { startEmbedded } from "../../../test/kit/embedded-under-test.ts";
import { createBroker, silentLogger } from "../../mod.ts";

const handler = (): boolean => false;

it("an event or a callback of aedes gets one warning that names the right call", async () => {
  await using site = await startEmbedded();
  const untyped = site.broker as unknown as Record<"on" | "publish", (...args: unknown[]) => unknown>;
  untyped.on("publish", handler);
  for (const topic of ["a", "b"]) await untyped.publish({ topic }, handler);
  assert.deepEqual(
    site.logged.flatMap((line) => /; use (.*)/.exec(line)?.[1] ?? []),
    ['broker.on("afterPublish")', "await broker.publish(...)"],
  );
});

it("a handler outside hooks is rejected", () => {
  assert.throws(() => Object.assign(createBroker(), { authenticate: handler }), /hooks: \{ authenticate/);
  assert.throws(() => createBroker({}, { authorizeForward: handler } as object), /hooks: \{ deliver/);
});

it("warnings become process warnings unless the program passes a logger", (t) => {
  const { mock } = t.mock.method(process, "emitWarning", () => {});
  const settings = { auth: { enable: false, allow_anonymous: false } };
  createBroker(settings, { logger: silentLogger });
  assert.equal(mock.callCount(), 0);
  createBroker(settings);
  assert.match(String(mock.calls[0]?.arguments[0]), /everyone may connect/);
});
