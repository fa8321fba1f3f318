import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { ManualClock } from "../../../foundation/base/mod.ts";
import type { StoreEntries } from "../../../storage/store/mod.ts";
import { receiveSnapshot, sendSnapshot, stallMilliseconds } from "./snapshot-transfer.ts";

const page: StoreEntries = [[Buffer.from("key"), Buffer.alloc(1_000_000)]];
const { signal } = new AbortController();

async function connection(): Promise<{ readonly source: Socket; readonly receiver: Socket } & Disposable> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const receiver = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [source] = (await once(server, "connection")) as [Socket];
  server.close();
  source.on("error", () => {
    // The receiver resets the connection.
  });
  return { source, receiver, [Symbol.dispose]: () => void [source.destroy(), receiver.destroy()] };
}

test("the source closes its snapshot if the receiver stops reading", async () => {
  using sockets = await connection();
  const clock = new ManualClock();
  const snapshot = { isOpen: true };
  function* endless(): Generator<StoreEntries> {
    try {
      for (;;) yield page;
    } finally {
      snapshot.isOpen = false;
    }
  }
  const sending = assert.rejects(sendSnapshot(sockets.source, endless(), clock), /no progress for 30 s/);
  for (let turns = 0; snapshot.isOpen && turns < 10_000; turns++) {
    await turn();
    clock.advance(stallMilliseconds);
  }
  assert.equal(snapshot.isOpen, false);
  await sending;
});

test("the receiver gives up on a source that stops sending", async () => {
  using sockets = await connection();
  const clock = new ManualClock();
  const receiving = receiveSnapshot(sockets.receiver, () => Promise.resolve(), { clock, signal });
  clock.advance(stallMilliseconds);
  await assert.rejects(receiving, /no progress for 30 s/);
  assert.ok(sockets.receiver.destroyed);
});

test("a transfer may take longer than the timeout, and so may the receiver's disk", async () => {
  using sockets = await connection();
  const clock = new ManualClock();
  let taken = Promise.withResolvers<void>();
  async function* slow(): AsyncGenerator<StoreEntries> {
    for (let pages = 0; pages < 3; pages++) {
      yield page;
      await taken.promise;
      taken = Promise.withResolvers();
      await turn();
      clock.advance(stallMilliseconds - 1);
    }
  }
  let pages = 0;
  const take = async (): Promise<void> => {
    await turn();
    clock.advance(2 * stallMilliseconds);
    pages++;
    taken.resolve();
  };
  const sending = sendSnapshot(sockets.source, slow(), new ManualClock());
  await Promise.all([sending, receiveSnapshot(sockets.receiver, take, { clock, signal })]);
  assert.equal(pages, 3);
});
