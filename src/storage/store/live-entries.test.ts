import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { topicName } from "../../foundation/protocol/mod.ts";
import { KeySpace, queuedKey } from "./events/store-keys.ts";
import { ManualJournal } from "../../../test/fixtures/store/manual-journal.ts";
import { eventsOf } from "../../../test/fixtures/store/decoded-events.ts";
import { Publication } from "./publication.ts";

interface Sent {
  readonly ticket: number;
  readonly session: number;
  readonly sequence: number;
  readonly handle: number;
  readonly body: number;
}

function message(bytes = 10, publisherId = "p"): Publication {
  return new Publication({
    topic: { name: topicName("a"), bytes: Buffer.from("a") },
    payload: Buffer.alloc(bytes),
    properties: Buffer.alloc(0),
    qos: 1,
    retain: false,
    messageExpiryInterval: -1,
    receivedAt: 0,
    publisherId,
  });
}

/** Records messages the way sessions do. */
class Sessions {
  readonly journal = new ManualJournal();
  #sequence = 0;

  record({ session = 1, live = true, publication = message() } = {}): Sent {
    const { log } = this.journal;
    const sequence = ++this.#sequence;
    Object.assign(log.entry, { session, sequence, qos: 1, live, awaited: true });
    const handle = log.queued(publication);
    return { ticket: log.ticket, session, sequence, handle, body: log.lastBody };
  }

  /** Records a message for a connected subscriber, and ends the turn. */
  send(): Sent {
    const sent = this.record();
    this.journal.commit();
    return sent;
  }

  acknowledge({ handle, session, sequence, body }: Sent): void {
    const { log } = this.journal;
    if (!log.takeBack(handle)) log.finished(session, sequence, body);
  }
}

test("overlapping messages that are acknowledged promptly complete their tickets and are never written", () => {
  const sessions = new Sessions();
  const { journal } = sessions;
  let previous = sessions.send();
  for (let round = 0; round < 500; round++) {
    journal.pace.advance(1);
    sessions.acknowledge(previous);
    const next = sessions.send();
    assert.ok(previous.ticket <= journal.committed && next.ticket > journal.committed);
    previous = next;
  }
  assert.deepEqual([journal.sink.writing, journal.log.encodedBytes], [null, 0]);
});

test("a message that its subscriber does not acknowledge is written with an fsync after 2 ms", () => {
  const sessions = new Sessions();
  const { pace, sink } = sessions.journal;
  sessions.send();
  pace.advance(1);
  assert.equal(sink.writing?.fsync, undefined);
  pace.advance(1);
  assert.equal(sink.writing?.fsync, true);
});

test("acknowledgements of later messages do not extend the wait of an earlier message", () => {
  const sessions = new Sessions();
  const { pace, sink } = sessions.journal;
  sessions.send();
  for (let round = 0; round < 2; round++) {
    sessions.acknowledge(sessions.send());
    pace.advance(1);
  }
  assert.notEqual(sink.writing, null);
});

test("while subscribers work through earlier messages, a message waits 20 ms at most", () => {
  const sessions = new Sessions();
  const { journal } = sessions;
  const burst = Array.from({ length: 40 }, () => sessions.send());
  for (const sent of burst) {
    journal.pace.advance(1);
    if (journal.sink.writing !== null) break;
    sessions.acknowledge(sent);
    journal.commit();
  }
  assert.equal(journal.pace.now(), 20);
});

/** Sends a message after prompt traffic from these publishers. */
function sendAfter(sessions: Sessions, publishers: number): Sent {
  for (let count = 0; count < 100; count++) {
    sessions.acknowledge(sessions.record({ publication: message(10, `p${count % publishers}`) }));
  }
  return sessions.send();
}

/** Returns the milliseconds until an unacknowledged message is written, after prompt traffic from these publishers. */
function waitAfter(sessions: Sessions, publishers: number, onTick: () => void = () => {}): number {
  const { journal } = sessions;
  sendAfter(sessions, publishers);
  const began = journal.pace.now();
  while (journal.sink.writing === null && journal.pace.now() < began + 100) {
    journal.pace.advance(1);
    onTick();
  }
  journal.sink.finish();
  return journal.pace.now() - began;
}

test("a single publisher waits 2 ms for a subscriber that stops acknowledging", () => {
  assert.equal(waitAfter(new Sessions(), 1), 2);
});

test("in steady traffic, the end of a turn starts the write after 2 ms", () => {
  const sessions = new Sessions();
  assert.equal(
    waitAfter(sessions, 10, () => sessions.journal.commit()),
    2,
  );
});

test("if steady traffic stalls on a slow subscriber, only the first write waits 20 ms", () => {
  const sessions = new Sessions();
  assert.deepEqual([waitAfter(sessions, 10), waitAfter(sessions, 10), waitAfter(sessions, 10)], [20, 2, 2]);
});

/** Pauses the broker, and ends a turn that has read no acknowledgement. Returns true if a write has started. */
function writesAfterPause({ journal }: Sessions, milliseconds: number): boolean {
  journal.pace.standStill(milliseconds);
  journal.commit();
  return journal.sink.writing !== null;
}

test("in steady traffic, a pause of the broker does not write a message whose acknowledgement is unread", () => {
  const sessions = new Sessions();
  for (let round = 0; round < 3; round++) {
    const sent = sendAfter(sessions, 10);
    assert.equal(writesAfterPause(sessions, 5), false);
    sessions.acknowledge(sent);
    sessions.journal.commit();
    assert.ok(sent.ticket <= sessions.journal.committed);
  }
});

test("after a pause of the broker, a subscriber gets another 2 ms only once", () => {
  const sessions = new Sessions();
  sendAfter(sessions, 10);
  assert.deepEqual([writesAfterPause(sessions, 5), writesAfterPause(sessions, 2)], [false, true]);
});

test("a pause of the broker does not extend the wait beyond 20 ms", () => {
  const sessions = new Sessions();
  sendAfter(sessions, 10);
  assert.equal(writesAfterPause(sessions, 20), true);
});

test("if the timer for the 20 ms fires early, the next write still waits only 2 ms", () => {
  const sessions = new Sessions();
  sendAfter(sessions, 10);
  writesAfterPause(sessions, 19);
  sessions.journal.pace.advance(1);
  sessions.journal.sink.finish();
  assert.equal(waitAfter(sessions, 10), 2);
});

test("a pause of the broker does not extend the wait of a single publisher", () => {
  const sessions = new Sessions();
  sendAfter(sessions, 1);
  assert.equal(writesAfterPause(sessions, 5), true);
});

test("a message for an offline session is written without a wait", () => {
  const sessions = new Sessions();
  sessions.send();
  sessions.record({ live: false });
  sessions.journal.commit();
  assert.equal(sessions.journal.sink.writing?.fsync, true);
});

test("an unwritten deletion does not shorten the wait of a later message", () => {
  const sessions = new Sessions();
  const { journal } = sessions;
  journal.log.finished(1, 99, 0);
  journal.commit();
  journal.pace.advance(50);
  sessions.send();
  assert.equal(journal.sink.writing, null);
});

test("connected and offline subscribers share one stored body", () => {
  const sessions = new Sessions();
  const publication = message(10_000);
  for (const [session, live] of [true, false, true].entries()) sessions.record({ session, live, publication });
  assert.ok(sessions.journal.log.seal().bytes.length < 11_000);
});

test("the entries of a session precede its end", () => {
  const sessions = new Sessions();
  const { log } = sessions.journal;
  sessions.record();
  log.ended(1);
  assert.deepEqual(
    eventsOf(log.seal().bytes).map(({ kind }) => kind),
    ["body", "queued", "ended"],
  );
});

test("a body counts once towards back-pressure, until its last subscriber has acknowledged it", () => {
  const sessions = new Sessions();
  const { log } = sessions.journal;
  const publication = message(100_000);
  for (const sent of [1, 2, 3].map((session) => sessions.record({ session, publication }))) {
    assert.ok(log.bytes > 100_000 && log.bytes < 101_000, `${log.bytes} bytes`);
    sessions.acknowledge(sent);
  }
  assert.equal(log.bytes, 0);
});

const arbitraryStep = fc.oneof(
  { weight: 5, arbitrary: fc.record({ publish: fc.array(fc.nat(9), { minLength: 1, maxLength: 30 }) }) },
  { weight: 9, arbitrary: fc.record({ acknowledge: fc.nat(3), count: fc.nat(40) }) },
  { weight: 7, arbitrary: fc.constantFrom("turn", "turn", "tick", "written") },
);

test("in any history, a ticket completes only when each of its messages is stored or acknowledged", () => {
  const check = fc.property(fc.array(arbitraryStep, { maxLength: 80, size: "max" }), fc.boolean(), (steps, offline) => {
    const sessions = new Sessions();
    const { journal } = sessions;
    const { store } = journal.sink;
    const unacknowledged: Sent[] = [];
    for (const step of steps) {
      if (step === "turn") journal.commit();
      else if (step === "tick") journal.pace.advance(1);
      else if (step === "written") journal.sink.finish();
      else if ("publish" in step) {
        const publication = message();
        for (const session of step.publish) {
          unacknowledged.push(sessions.record({ session, live: !offline || session > 0, publication }));
        }
      } else for (const sent of unacknowledged.splice(step.acknowledge, step.count)) sessions.acknowledge(sent);
      for (const { ticket, session, sequence } of unacknowledged) {
        assert.ok(ticket > journal.committed || store.entries.has(queuedKey(session, sequence).toString("hex")));
      }
    }
    for (const sent of unacknowledged) sessions.acknowledge(sent);
    for (let round = 0; round < 3; round++) {
      journal.sink.finish();
      journal.commit();
      journal.pace.advance(100);
    }
    assert.ok(journal.log.promised <= journal.committed);
    assert.deepEqual([...store.keys(KeySpace.queued), ...store.keys(KeySpace.body)], []);
  });
  fc.assert(check, { seed: 1, numRuns: 200 });
});
