import assert from "node:assert/strict";
import { it } from "node:test";
import { silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { EventLog } from "../events/event-log.ts";
import { KeySpace } from "../events/store-keys.ts";
import { DiskStore } from "../folder/disk-store.ts";
import { Publication } from "../publication.ts";
import { StoredPage } from "../stored-page.ts";
import { inboxBodyBytes, withInboxBodies } from "./inbox-bodies.ts";
import { noListener, StoreWriter } from "./store-writer.ts";

const payload = Buffer.alloc(2000, "payload");
const publication = new Publication({
  topic: { name: topicName("t"), bytes: Buffer.from("t") },
  payload,
  properties: Buffer.alloc(0),
  qos: 1,
  retain: false,
  messageExpiryInterval: -1,
  receivedAt: 0,
  publisherId: "p",
});
const log = new EventLog(systemClock);

function record(write: () => void): Buffer {
  write();
  const events = Buffer.from(withInboxBodies(log.seal().bytes));
  log.recycle();
  return events;
}

const forwarded = record(() => log.forwarded([1], { what: 1, header: Buffer.alloc(0), publication }));
const queued = record(() => {
  for (const session of [1, 2]) {
    Object.assign(log.entry, { session, sequence: 1 });
    log.queued(publication);
  }
  log.delivered(1, 1, log.bodyOf(publication));
});
const finished = (session: number): Buffer => record(() => log.finished(session, 1, log.lastBody));

/** Returns the payloads of the second session, and the number of stored bodies. */
async function replicate(batches: readonly (readonly Buffer[])[]) {
  using folder = testFolder();
  const services = { pace: systemClock, logger: silentLogger };
  const writer = new StoreWriter(await DiskStore.open(folder.path), { storeBytesMax: 1e12 }, services);
  await writer.restore();
  for (const batch of batches) {
    await new Promise<void>((written) => {
      writer.listener = { ...noListener, written };
      writer.write(batch.map((events) => ({ shardIndex: 0, events })));
    });
  }
  const page = new StoredPage(await writer.readQueue({ session: 2, after: 0, messagesMax: 9, bytesMax: 1e6 }), Number);
  let bodies = 0;
  for await (const entries of writer.copy()) bodies += entries.filter(([key]) => key[0] === KeySpace.body).length;
  await writer.close();
  const payloads = page.take(Infinity).map((message) => message.publication?.payload);
  return { payloads, bodies };
}

it("the record that queues a message from an inbox does not repeat its payload", () => {
  assert.ok(queued.length < 200, `${queued.length} bytes`);
});

it("a record names the size of the bodies that it refers to", () => {
  assert.deepEqual([forwarded, queued].map(inboxBodyBytes), [0, payload.length + 31]);
});

it("a replica copies the body from the inbox, however it divides the log into batches", async () => {
  const records = [forwarded, queued, finished(1)];
  for (const batches of [[records], records.map((each) => [each])]) {
    assert.deepEqual(await replicate(batches), { payloads: [payload], bodies: 1 });
  }
});

it("a body from the inbox is deleted with its last queue entry", async () => {
  const records = [forwarded, queued, finished(1), finished(2)];
  for (const batches of [[records], records.map((each) => [each])]) {
    assert.deepEqual(await replicate(batches), { payloads: [], bodies: 0 });
  }
});
