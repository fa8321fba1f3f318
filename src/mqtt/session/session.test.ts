import assert from "node:assert/strict";
import { test } from "node:test";
import { ProtocolError, ReasonCode } from "../../foundation/protocol/mod.ts";
import { TestBroker } from "../../../test/fixtures/session/test-broker.ts";
import { TestClientWriter } from "../../../test/fixtures/session/test-client-writer.ts";
import { publicationOf } from "../../../test/fixtures/session/test-publication.ts";
import { DropReason } from "./statistics.ts";
import { takePuback, takePubcomp, takePubrec } from "./queue/acknowledgements.ts";

/** A client with a session that stays, subscribed to everything at QoS 2. */
function connected(broker: TestBroker, sendQuota = 100) {
  const writer = new TestClientWriter();
  writer.sendQuota = sendQuota;
  const { session } = broker.open("c", { expirySeconds: 1000, writer });
  broker.subscribe(session, "#");
  return { session, writer };
}

function dropped(broker: TestBroker, reason: DropReason): number {
  return broker.statistics.messagesDropped[reason] as number;
}

test("a message is sent immediately, at the lower of its QoS and the subscription's", () => {
  const broker = new TestBroker();
  const { session, writer } = broker.open("c");
  broker.subscribe(session, "a", { qos: 1 });
  for (const qos of [0, 1, 2] as const) broker.publish("a", `m${qos}`, qos);
  assert.deepEqual(writer.take(), ["m0 qos0", "m1 qos1 #1", "m2 qos1 #2"]);
});

test("no more than the client's Receive Maximum are sent; the rest follows each acknowledgement, in order", () => {
  const broker = new TestBroker();
  const { session, writer } = connected(broker, 2);
  for (let index = 1; index <= 5; index++) broker.publish("a", `m${index}`);
  assert.deepEqual(writer.take(), ["m1 qos1 #1", "m2 qos1 #2"]);
  assert.deepEqual([session.inflight, session.queued], [2, 3]);
  takePuback(session, 2);
  session.pump();
  assert.deepEqual(writer.take(), ["m3 qos1 #3"]);
  takePuback(session, 1);
  takePuback(session, 3);
  session.pump();
  assert.deepEqual(writer.take(), ["m4 qos1 #4", "m5 qos1 #5"]);
});

test("a new message does not overtake queued messages, even if the window has capacity", () => {
  const broker = new TestBroker();
  const { session, writer } = connected(broker, 1);
  broker.publish("a", "first");
  broker.publish("a", "second");
  takePuback(session, 1);
  broker.publish("a", "third");
  writer.sendQuota = 10;
  session.pump();
  assert.deepEqual(writer.take(), ["first qos1 #1", "second qos1 #2", "third qos1 #3"]);
});

test("to a client that does not read QoS 0 is dropped and counted; QoS 1 waits and asks to be sent later", () => {
  const broker = new TestBroker();
  const { session, writer } = connected(broker);
  writer.congested = true;
  broker.publish("a", "zero", 0);
  broker.publish("a", "one", 1);
  assert.deepEqual(writer.take(), []);
  assert.equal(dropped(broker, DropReason.slowConsumer), 1);
  assert.equal(writer.pumpsAskedFor, 1);
  writer.congested = false;
  session.pump();
  assert.deepEqual(writer.take(), ["one qos1 #1"]);
});

test("a queue is bounded by count; what does not fit is dropped and counted", () => {
  const broker = new TestBroker({ queuedMessagesMax: 3 });
  const { session, writer } = connected(broker, 1);
  for (let index = 0; index < 6; index++) broker.publish("a", `m${index}`);
  assert.equal(session.queued, 3);
  assert.equal(dropped(broker, DropReason.queueFull), 2);
  writer.sendQuota = 10;
  session.pump();
  assert.deepEqual(writer.take().length, 4);
  assert.equal(session.queuedBytes, 0);
});

test("a queue is bounded by bytes", () => {
  const broker = new TestBroker({ queuedBytesMax: 1000 });
  const { session } = connected(broker, 1);
  broker.publish("a", "in flight");
  for (let index = 0; index < 3; index++) broker.publish("a", "x".repeat(300));
  assert.equal(session.queued, 1);
  assert.equal(dropped(broker, DropReason.queueBytesFull), 2);
  assert.ok(session.queuedBytes <= 1000);
});

test("a message that expires in the queue is counted and not sent; later messages are sent", () => {
  const broker = new TestBroker();
  const { session, writer } = connected(broker, 1);
  broker.publish("a", "first");
  broker.publish("a", "short", 1, 5);
  broker.publish("a", "long", 1, 50);
  broker.advance(5);
  takePuback(session, 1);
  session.pump();
  assert.deepEqual(writer.take(), ["first qos1 #1", "long qos1 #2"]);
  assert.equal(dropped(broker, DropReason.expired), 1);
});

test("a message that is too large for the client is done with, and the next one is sent", () => {
  const broker = new TestBroker();
  const { session, writer } = connected(broker);
  writer.tooLarge.add("large");
  for (const payload of ["a", "large", "b"]) broker.publish("t", payload, 2);
  assert.deepEqual(writer.take(), ["a qos2 #1", "b qos2 #3"]);
  assert.deepEqual([session.inflight, session.queued], [2, 0]);
  assert.equal(dropped(broker, DropReason.tooLarge), 1);
});

test("a client that comes back gets what it did not acknowledge: in order, with the same identifiers and DUP", () => {
  const broker = new TestBroker();
  const { session, writer } = connected(broker);
  for (const [payload, qos] of [
    ["one", 1],
    ["two", 2],
    ["three", 2],
    ["four", 1],
  ] as const)
    broker.publish("a", payload, qos);
  writer.take();
  assert.equal(takePubrec(session, 2, ReasonCode.success), ReasonCode.success);
  takePuback(session, 1);
  broker.registry.leave(session);
  broker.publish("a", "meanwhile", 1);
  const back = broker.open("c", { cleanStart: false, expirySeconds: 1000 });
  assert.equal(back.present, true);
  assert.deepEqual(back.writer.take(), ["pubrel #2", "three qos2 #3 dup", "four qos1 #4 dup", "meanwhile qos1 #5"]);
});

test("what is sent again is bound by what the client takes now, and is sent once per connection", () => {
  const broker = new TestBroker();
  const { session } = connected(broker);
  for (let index = 1; index <= 4; index++) broker.publish("a", `m${index}`);
  broker.registry.leave(session);
  const narrow = new TestClientWriter();
  narrow.sendQuota = 2;
  broker.open("c", { cleanStart: false, expirySeconds: 1000, writer: narrow });
  assert.deepEqual(narrow.take(), ["m1 qos1 #1 dup", "m2 qos1 #2 dup"]);
  broker.publish("a", "new");
  takePuback(session, 1);
  session.pump();
  assert.deepEqual(narrow.take(), ["m3 qos1 #3 dup"]);
  for (const packetId of [2, 3, 4, 5]) {
    takePuback(session, packetId);
    session.pump();
  }
  assert.deepEqual(narrow.take(), ["m4 qos1 #4 dup", "new qos1 #5"]);
});

test("an acknowledgement for what is still to be sent again spares the second sending", () => {
  const broker = new TestBroker();
  const { session } = connected(broker);
  for (let index = 1; index <= 3; index++) broker.publish("a", `m${index}`);
  broker.registry.leave(session);
  const narrow = new TestClientWriter();
  narrow.sendQuota = 1;
  broker.open("c", { cleanStart: false, expirySeconds: 1000, writer: narrow });
  takePuback(session, 2);
  takePuback(session, 1);
  session.pump();
  assert.deepEqual(narrow.take(), ["m1 qos1 #1 dup", "m3 qos1 #3 dup"]);
  assert.deepEqual([session.inflight, session.queued], [1, 0]);
});

test("what was sent before it expired is sent again although it has expired", () => {
  const broker = new TestBroker();
  const { session } = connected(broker);
  broker.publish("a", "m", 1, 5);
  broker.registry.leave(session);
  broker.advance(10);
  const { writer } = broker.open("c", { cleanStart: false, expirySeconds: 1000 });
  assert.deepEqual(writer.take(), ["m qos1 #1 dup"]);
});

test("acknowledgements of unknown ids change nothing, and the wrong packet type is an error", () => {
  const broker = new TestBroker();
  const { session } = connected(broker);
  broker.publish("a", "one", 1);
  broker.publish("a", "two", 2);
  assert.throws(() => takePuback(session, 2), ProtocolError);
  assert.throws(() => takePubcomp(session, 2), ProtocolError);
  assert.throws(() => takePubcomp(session, 1), ProtocolError);
  assert.throws(() => takePubrec(session, 1, ReasonCode.success), ProtocolError);
  takePuback(session, 77);
  assert.equal(takePubrec(session, 77, ReasonCode.success), ReasonCode.packetIdentifierNotFound);
  assert.equal(takePubrec(session, 77, ReasonCode.unspecifiedError), null);
  assert.equal(session.inflight, 2);
});

test("a PUBREC with an error code ends the exchange; a repeated PUBREC gets PUBREL again", () => {
  const broker = new TestBroker();
  const { session } = connected(broker);
  broker.publish("a", "one", 2);
  broker.publish("a", "two", 2);
  assert.equal(takePubrec(session, 1, ReasonCode.unspecifiedError), null);
  assert.equal(takePubrec(session, 2, ReasonCode.success), ReasonCode.success);
  assert.equal(takePubrec(session, 2, ReasonCode.success), ReasonCode.success);
  takePubcomp(session, 2);
  assert.equal(session.inflight, 0);
});

test("a long queue is sent in portions, so that others get their turn", () => {
  const broker = new TestBroker({ queuedMessagesMax: 5000 });
  const { session } = connected(broker);
  broker.registry.leave(session);
  for (let index = 0; index < 1000; index++) broker.publish("a", `m${index}`);
  const writer = new TestClientWriter();
  writer.sendQuota = 5000;
  broker.open("c", { cleanStart: false, expirySeconds: 1000, writer });
  const first = writer.take().length;
  assert.ok(first < 500 && first > 0);
  let portions = 0;
  while (session.pump()) portions++;
  assert.ok(portions >= 2);
  assert.equal(session.queued, 0);
});

test("QoS 0 is not queued for an offline client", () => {
  const broker = new TestBroker();
  const { session } = connected(broker);
  broker.registry.leave(session);
  broker.publish("a", "zero", 0);
  broker.publish("a", "one", 1);
  const { writer } = broker.open("c", { cleanStart: false, expirySeconds: 1000 });
  assert.deepEqual(writer.take(), ["one qos1 #1"]);
});

test("a QoS 2 message is taken once until its identifier is released", () => {
  const { session } = connected(new TestBroker());
  assert.deepEqual([session.receive(5), session.receive(5), session.hasReceived(5)], [true, false, true]);
  assert.deepEqual([session.release(5), session.release(5), session.receive(5)], [true, false, true]);
});

test("drop_oldest gives up only one message for a new message while other queues exceed the memory limit", () => {
  const broker = new TestBroker({ whenQueueFull: "drop_oldest", queuedBytesOfAllMax: 100_000 });
  const { session } = broker.open("c", { expirySeconds: 60 });
  broker.subscribe(session, "t");
  broker.registry.leave(session);
  for (const payload of "abc") broker.publish("t", payload);
  broker.statistics.queuedBytes += 150_000;
  broker.publish("t", "d");
  assert.deepEqual(broker.open("c", { cleanStart: false }).writer.take(), ["b qos1 #1", "c qos1 #2", "d qos1 #3"]);
});

test("a policy never removes an older message in the place of an inserted job", () => {
  const broker = new TestBroker();
  const { session } = connected(broker, 1);
  for (const text of ["sent", "older", "younger"]) broker.publish("a", text);
  const { outbox } = session;
  const { backlog } = session.queue;
  const [subscription] = session.subscriptions;
  assert.ok(outbox !== null && subscription !== undefined);
  backlog.insert(outbox.last, publicationOf("a", "job", 1), subscription, false);
  const page = backlog.read({ after: 0, last: backlog.last, count: 10 });
  assert.ok(typeof page !== "function" && page.messages.length > 1);
  for (const message of page.messages) assert.equal(backlog.peek(message), message.publication);
});
