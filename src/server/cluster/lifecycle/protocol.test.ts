import assert from "node:assert/strict";
import { it } from "node:test";
import { systemClock } from "../../../foundation/base/mod.ts";
import { EventLog } from "../../../storage/store/mod.ts";
import { Protocol } from "./protocol.ts";

const record = { kind: "bridge", value: '{"flow":"küche"}' } as const;

function eventsOf(write: (log: EventLog) => void): Buffer {
  const log = new EventLog(systemClock);
  log.session(7, "$bridge/hq", 1);
  write(log);
  log.ended(7);
  return log.seal().bytes;
}

const events = eventsOf((log) => {
  log.stateRecord(7, record, "recorded");
  log.stateRecord(7, record, "unrecorded");
  log.willPreviewed(9, { clientId: "tür", claimedAt: 5, topic: "status" });
});

function written(log: number): readonly [version: number | undefined, events: Buffer | undefined] {
  const protocol = new Protocol();
  assert.ok(protocol.use({ ...protocol.versions, log }));
  const bytes = protocol.writeRecord({ run: "r", number: 1, sent: [], segments: [{ shardIndex: 0, events }] });
  return [bytes[0], protocol.readRecord(bytes).segments[0]?.events];
}

it("log version 1 has state records and wills in the form that version 0.2.0 writes", () => {
  const filter = `$SYS/bridge-record/${Buffer.from(record.value).toString("base64url")}`;
  const expected = eventsOf((log) => {
    log.subscribed(7, filter, 41, 0);
    log.unsubscribed(7, filter);
    log.previewed(9);
  });
  assert.deepEqual(written(1), [1, expected]);
});

it("log version 2 has the events of state records, and will conditions", () => {
  assert.deepEqual(written(2), [2, events]);
});
