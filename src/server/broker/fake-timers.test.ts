import assert from "node:assert/strict";
import { it } from "node:test";
import { RawClient } from "../../../test/kit/mod.ts";
import { createBroker } from "../../mod.ts";

const anyPort = { listeners: { mqtt: { addr: "127.0.0.1:0" } } };

for (const transport of ["auto", "node"] as const) {
  for (const moment of ["before", "after"]) {
    it(`fake timers installed ${moment} start() do not stop a broker on the ${transport} transport`, async (t) => {
      await using broker = createBroker({ ...anyPort, transport });
      if (moment === "before") t.mock.timers.enable();
      await broker.start();
      if (moment === "after") t.mock.timers.enable();
      using client = await RawClient.connected(
        { host: "127.0.0.1", port: broker.listeners[0]?.port ?? 0, adopt: () => {} },
        5,
      );
      assert.ok((await client.publishAcked("a", "x")).reasonCode < 0x80);
    });
  }
}

it("start() rejects with the reason if process.nextTick is faked", async (t) => {
  const held: (() => void)[] = [];
  const hold = (run: (...args: unknown[]) => void, ...args: unknown[]): void => void held.push(() => run(...args));
  const fake = t.mock.method(process, "nextTick", hold);
  try {
    await assert.rejects(createBroker(anyPort).start(), { code: "usage", message: /process\.nextTick is replaced/ });
  } finally {
    fake.mock.restore();
    for (const run of held) run();
  }
});
