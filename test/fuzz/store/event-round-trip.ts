import assert from "node:assert/strict";
import fc from "fast-check";
import { fuzz, type FuzzBudget, fuzzFromCommandLine } from "../../../test/kit/fuzz-run.ts";
import { ManualClock, AkasaError } from "../../../src/foundation/base/mod.ts";
import { EventLog } from "../../../src/storage/store/events/event-log.ts";
import { LastTopic, type MessageReadOptions, readMessage } from "../../../src/storage/store/events/message-bytes.ts";
import { arbitraryPublication, publicationOf } from "../../fixtures/store/arbitrary-publication.ts";
import { MapStore } from "../../fixtures/store/map-store.ts";
import { type DecodedEvent, eventsOf } from "../../fixtures/store/decoded-events.ts";
import { recordMarker } from "../../fixtures/store/handoff-marker.ts";

const number = fc.oneof(fc.nat(300), fc.integer({ min: 0, max: 2 ** 48 - 1 }));
const uint32 = fc.integer({ min: 0, max: 0xffff_ffff });
const uint16 = fc.integer({ min: 0, max: 0xffff });
const text = fc.string({ unit: "grapheme", maxLength: 40 });

/** Records an event and returns its expected decoded form. */
type Recorded = (log: EventLog) => Record<string, unknown>;

const arbitraryRecord: fc.Arbitrary<Recorded> = fc.oneof(
  fc.tuple(number, text, uint32).map(([session, clientId, expirySeconds]): Recorded => (log) => {
    log.session(session, clientId, expirySeconds);
    return { kind: "session", session, clientId, expirySeconds };
  }),
  fc.tuple(number, number, number, uint16).map(([session, offlineSince, sentTo, quota]): Recorded => (log) => {
    log.presence(session, offlineSince, sentTo, quota);
    return { kind: "presence", session, offlineSince, sentTo, quota, shardIndex: null };
  }),
  fc
    .tuple(number, number, number, uint16, uint16)
    .map(([session, offlineSince, sentTo, quota, shardIndex]): Recorded => {
      const presence = { offlineSince, sentTo, quota, shardIndex };
      return (log) => {
        log.handedOver(session, presence);
        return { kind: "presence", session, ...presence };
      };
    }),
  fc
    .tuple(fc.array(uint16, { maxLength: 5 }), fc.nat(255), fc.uint8Array({ maxLength: 30 }), arbitraryPublication)
    .map(([shardIndexes, what, bytes, message]): Recorded => (log) => {
      const header = Buffer.from(bytes);
      log.forwarded(shardIndexes, { what, header, publication: publicationOf(message) });
      return { kind: "forwarded", from: 0, shardIndexes, what, header, message };
    }),
  fc
    .tuple(number, number, uint16, uint16, number)
    .map(([session, timestamp, old, next, arrivesBehind]): Recorded => (log) => {
      recordMarker(log, session, timestamp, { old, new: next, arrivesBehind });
      const header = Buffer.alloc(20);
      header.writeUIntBE(session, 0, 6);
      header.writeDoubleBE(timestamp, 6);
      header.writeUIntBE(arrivesBehind, 14, 6);
      return { kind: "mark", from: 0, shardIndexes: [old, next], what: 0, header, message: null };
    }),
  fc.tuple(number, number).map(([session, timestamp]): Recorded => (log) => {
    log.unmarked(session, timestamp, 3);
    return { kind: "unmarked", session, timestamp };
  }),
  fc.tuple(uint16, number, number, arbitraryPublication).map(([shardIndex, own, due, message]): Recorded => (log) => {
    log.delayed({ shardIndex, number: own }, due, publicationOf(message));
    return { kind: "delayed", shardIndex, number: own, due, message };
  }),
  fc.tuple(uint16, number).map(([shardIndex, own]): Recorded => (log) => {
    log.undelayed({ shardIndex, number: own });
    return { kind: "undelayed", shardIndex, number: own };
  }),
  fc.tuple(number, arbitraryPublication).map(([patience, message]): Recorded => (log) => {
    const { shardIndex, number: own } = log.lastWill(publicationOf(message), patience);
    return { kind: "lastWill", shardIndex, number: own, due: patience, message };
  }),
  fc.tuple(uint16, number).map(([shardIndex, own]): Recorded => (log) => {
    log.lastWillGone({ shardIndex, number: own });
    return { kind: "lastWillGone", shardIndex, number: own };
  }),
  fc.tuple(uint16, number).map(([shardIndex, forwarded]): Recorded => (log) => {
    log.delivered(shardIndex, forwarded);
    return { kind: "delivered", shardIndex, number: forwarded };
  }),
  fc.tuple(number, text, fc.nat(255), uint32).map(([session, filter, options, identifier]): Recorded => (log) => {
    log.subscribed(session, filter, options, identifier);
    return { kind: "subscribed", session, filter, options, identifier };
  }),
  fc.tuple(number, text).map(([session, filter]): Recorded => (log) => {
    log.unsubscribed(session, filter);
    return { kind: "unsubscribed", session, filter };
  }),
  fc.tuple(number, number, number, fc.boolean()).map(([session, sequence, body, isFinished]): Recorded => (log) => {
    if (isFinished) log.finished(session, sequence, body);
    else log.acknowledged(session, sequence, body);
    return { kind: isFinished ? "finished" : "acknowledged", session, sequence, body };
  }),
  fc.tuple(number, uint16, fc.boolean()).map(([session, packetId, taken]): Recorded => (log) => {
    if (taken) log.taken(session, packetId);
    else log.released(session, packetId);
    return { kind: taken ? "taken" : "released", session, packetId };
  }),
  fc.tuple(number, fc.boolean()).map(([session, all]): Recorded => (log) => {
    if (all) log.ended(session);
    else log.willGone(session);
    return { kind: all ? "ended" : "willGone", session };
  }),
  fc.tuple(number, uint32, arbitraryPublication).map(([session, delaySeconds, message]): Recorded => (log) => {
    log.will(session, publicationOf(message), delaySeconds);
    return { kind: "will", session, delaySeconds, message };
  }),
  arbitraryPublication.map((message): Recorded => (log) => {
    log.retained(publicationOf(message));
    return { kind: "retained", message };
  }),
  text.map((topic): Recorded => (log) => {
    log.cleared(Buffer.from(topic));
    return { kind: "cleared", topic };
  }),
);

function checkEvent(event: DecodedEvent, wanted: Record<string, unknown>, topics: LastTopic | null): void {
  if (!("message" in event)) {
    assert.deepEqual({ ...event }, wanted);
    return;
  }
  const { message, ...rest } = wanted;
  const { message: bytes, ...read } = event;
  assert.deepEqual(read, rest);
  if (message === null) {
    assert.equal(bytes.length, 0);
    return;
  }
  const publication = readMessage(bytes, 0, bytes.length, {
    monotonicOf: (wall) => wall - new ManualClock().wallTime(),
    topics,
  });
  assert.deepEqual(
    {
      topic: String(publication.topic.name),
      payload: new Uint8Array(publication.payload),
      properties: new Uint8Array(publication.bytes.subarray(publication.propertiesStart, publication.propertiesEnd)),
      qos: publication.qos,
      retain: publication.retain,
      expiry: publication.messageExpiryInterval,
      publisherId: publication.publisherId,
    },
    { ...(message as object) },
  );
  assert.equal(publication.receivedAt, 0);
}

function checkRecords(records: readonly Recorded[]): void {
  const log = new EventLog(new ManualClock());
  const wanted = records.map((record) => record(log));
  const { bytes } = log.seal();
  const events = eventsOf(bytes);
  assert.equal(events.length, wanted.length);
  for (const topics of [null, new LastTopic()]) {
    for (const [index, event] of events.entries()) checkEvent(event, wanted[index] as Record<string, unknown>, topics);
  }
}

const asItIs: MessageReadOptions = { monotonicOf: (wall) => wall, topics: null };

/** Arbitrary bytes must either decode or throw `store_damaged`. */
function checkBytes(bytes: Uint8Array): void {
  const damaged = (work: () => void): void => {
    try {
      work();
    } catch (error) {
      assert.ok(error instanceof AkasaError && error.code === "store_damaged", String(error));
    }
  };
  const buffer = Buffer.from(bytes);
  damaged(() => new MapStore().apply(buffer));
  damaged(() => {
    for (const event of eventsOf(buffer)) {
      if ("message" in event) readMessage(event.message, 0, event.message.length, asItIs);
    }
  });
  damaged(() => readMessage(buffer, 0, buffer.length, asItIs));
}

/** Bytes that resemble events: plausible types and lengths, followed by arbitrary data. */
const arbitraryBytes = fc
  .array(fc.tuple(fc.nat(22), fc.uint8Array({ maxLength: 60 }), fc.integer({ min: -2, max: 2 })), { maxLength: 8 })
  .map((events) =>
    Buffer.concat(
      events.map(([type, rest, wrong]) => {
        const head = Buffer.alloc(5);
        head[0] = type;
        head.writeUInt32BE(Math.max(0, rest.length + (wrong === 2 ? 1 : 0)), 1);
        return Buffer.concat([head, rest]);
      }),
    ),
  );

/** Checks that every event round-trips, and that invalid bytes throw `store_damaged`. */
export function run(budget: FuzzBudget): number {
  const half = "runs" in budget ? { ...budget } : { ...budget, milliseconds: budget.milliseconds / 2 };
  const recorded = fuzz(fc.property(fc.array(arbitraryRecord, { maxLength: 20 }), checkRecords), half);
  return recorded + fuzz(fc.property(fc.oneof(arbitraryBytes, fc.uint8Array({ maxLength: 99 })), checkBytes), half);
}

if (import.meta.main) fuzzFromCommandLine("store/event-round-trip", run);
