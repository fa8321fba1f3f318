// Applies random histories to two stores that commit them in different batches, and compares both with a model.
import assert from "node:assert/strict";
import { it } from "node:test";
import fc from "fast-check";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import {
  type Clock,
  ManualClock,
  nextTurn,
  SeededRandom,
  silentLogger,
  systemClock,
} from "../../../foundation/base/mod.ts";
import { topicMatches, type TopicFilter, topicName } from "../../../foundation/protocol/mod.ts";
import { readMessage } from "../events/message-bytes.ts";
import { KeySpace } from "../events/store-keys.ts";
import { DiskStore } from "../folder/disk-store.ts";
import { LocalJournal } from "../writer/local-journal.ts";
import { Publication } from "../publication.ts";
import type { StreamCommand } from "./stream-command.ts";
import { offsetKey } from "./stream-values.ts";
import { setValue } from "../../../../test/fixtures/store/stored-entries.ts";

const [streamId, queueId] = [1, 2];
const topics = ["a", "a/b", "a/c/d", "rare/x"];
const attemptsMax = 2;

class Replica {
  journal!: LocalJournal;
  #store!: DiskStore;
  readonly #folder = temporaryFolder("stream-store");
  readonly #clock: ManualClock;

  constructor(clock: ManualClock) {
    this.#clock = clock;
  }

  async open(pace: Clock = systemClock): Promise<void> {
    const services = { clock: this.#clock, pace, logger: silentLogger };
    this.#store = await DiskStore.open(this.#folder);
    this.journal = new LocalJournal(this.#store, { storeBytesMax: 1e12 }, services);
    const ignore = (): void => {};
    const visitor = { session: ignore, presence: ignore, subscription: ignore, will: ignore, received: ignore };
    await this.journal.restore({ ...visitor, queue: ignore, retained: ignore });
  }

  append(id: number, topic: string, payload: string): number {
    const parts = { qos: 1, retain: false, messageExpiryInterval: -1, publisherId: "p" } as const;
    const publication = new Publication({
      ...parts,
      topic: { name: topicName(topic), bytes: Buffer.from(topic) },
      payload: Buffer.from(payload),
      properties: Buffer.alloc(0),
      receivedAt: this.#clock.now(),
    });
    return this.journal.log.appended([id], publication);
  }

  record(command: StreamCommand): void {
    this.journal.log.streamCommand(command, "prompt");
  }

  /** Flips a bit in a stored value. */
  async corrupt(key: Buffer): Promise<void> {
    await this.journal.settled();
    const value = (await this.#store.database.getMany([key]))[0] ?? assert.fail("the key is not stored");
    value.writeUInt8(value.readUInt8(1) ^ 1, 1);
    await setValue(this.#store.database, key, value);
  }

  /** Returns `offset payload` for each matching message, and the number of lost messages. */
  async read(from: number, to: number, filter: TopicFilter | null): Promise<{ found: string[]; lost: number }> {
    const found: string[] = [];
    let lost = 0;
    for (let offset = from; offset < to;) {
      const page = await this.journal.readStreams({ kind: "read", id: streamId, from: offset, filter });
      assert.ok(page !== null);
      const end = page.sparse?.end ?? page.start + page.timestamps.length;
      assert.ok(end > offset, "a read makes progress");
      for (const index of page.timestamps.keys()) {
        const [start = 0, stop = 0] = page.bounds.subarray(index * 2);
        const message = readMessage(Buffer.from(page.bytes), start, stop, {
          monotonicOf: (time) => time,
          topics: null,
        });
        if (filter !== null && !topicMatches(filter, message.topic.name)) continue;
        found.push(`${page.sparse?.offsets[index] ?? page.start + index} ${message.payload.toString().trim()}`);
      }
      lost += page.lost;
      offset = end;
    }
    return { found, lost };
  }
}

async function withReplicas(test: (clock: ManualClock, replicas: [Replica, Replica]) => Promise<void>): Promise<void> {
  const clock = new ManualClock(1_700_000_000_000);
  const replicas: [Replica, Replica] = [new Replica(clock), new Replica(clock)];
  for (const replica of replicas) await replica.open();
  try {
    await test(clock, replicas);
  } finally {
    for (const { journal } of replicas) await journal.close();
  }
}

const limit = (max: number): fc.Arbitrary<number | null> => fc.option(fc.integer({ min: 1, max }), { freq: 2 });
const filters = fc.constantFrom(null, "a/#", "a/+", "+/x", "rare/x", "none/#") as fc.Arbitrary<TopicFilter | null>;

const streamHistory = fc.record({
  limits: fc.record({ messagesMax: limit(200), bytesMax: limit(400_000), ageSecondsMax: limit(30) }),
  steps: fc.array(
    fc.record({
      count: fc.integer({ min: 1, max: 25 }),
      size: fc.constantFrom(0, 300, 3000, 40_000),
      topic: fc.constantFrom(...topics),
      seconds: fc.nat(4),
      reopens: fc.constantFrom(false, false, false, false, true),
    }),
    { minLength: 1, maxLength: 12, size: "max" },
  ),
  reads: fc.array(fc.record({ at: fc.nat(100), filter: filters }), { minLength: 4, maxLength: 4 }),
});

it("a stream returns what its limits retain, whatever the commits and restarts", async () => {
  const property = fc.asyncProperty(streamHistory, ({ limits, steps, reads }) =>
    withReplicas(async (clock, replicas) => {
      const definition = { kind: "stream", name: "s", filter: "#" as TopicFilter, ...limits } as const;
      for (const replica of replicas) replica.record({ kind: "define", definition });
      const model: { offset: number; topic: string; time: number; bytes: number }[] = [];
      for (const { count, size, topic, seconds, reopens } of steps) {
        clock.advance(seconds * 1000);
        for (let left = count; left > 0; left--) {
          const [bytes = 0] = replicas.map((replica) =>
            replica.append(streamId, topic, `m${model.length}`.padEnd(size)),
          );
          model.push({ offset: model.length, topic, time: clock.wallTime(), bytes: bytes + 10 });
        }
        // The second replica commits everything in one batch.
        await (reopens ? replicas[0].journal.close().then(() => replicas[0].open()) : replicas[0].journal.settled());
      }
      await replicas[1].journal.settled();
      const kept = model.filter(
        ({ offset, time }) =>
          model.length - offset <= (limits.messagesMax ?? Infinity) &&
          model.slice(offset).reduce((sum, { bytes }) => sum + bytes, 0) <= (limits.bytesMax ?? Infinity) &&
          clock.wallTime() - time <= (limits.ageSecondsMax ?? Infinity) * 1000,
      );
      const first = kept[0]?.offset ?? model.length;
      for (const replica of replicas) {
        for (const { at, filter } of reads) {
          const from = Math.floor((model.length * at) / 101);
          const matching = kept.filter(({ topic }) => filter === null || topicMatches(filter, topicName(topic)));
          const { found, lost } = await replica.read(from, model.length, filter);
          assert.deepEqual(
            found,
            matching.filter(({ offset }) => offset >= from).map(({ offset }) => `${offset} m${offset}`),
          );
          if (filter === null) assert.equal(lost, Math.max(0, first - from));
          const { readStreams } = replica.journal;
          const last = await readStreams({
            kind: "seek",
            id: streamId,
            position: { kind: "last", count: at + 1 },
            filter,
          });
          assert.equal(last?.offset, matching.at(-at - 1)?.offset ?? first);
          const time = model[from]?.time ?? 0;
          const since = await readStreams({ kind: "seek", id: streamId, position: { kind: "since", time }, filter });
          assert.equal(since?.offset, kept.find((message) => message.time >= time)?.offset ?? model.length);
        }
      }
    }),
  );
  await fc.assert(property, { seed: 1, numRuns: 25 });
});

const queueStep = fc.record({
  action: fc.constantFrom(
    "append",
    "append",
    "claim",
    "claim",
    "ack",
    "fail",
    "fail",
    "retry",
    "discard",
    "purge",
    "restart",
  ),
  offsets: fc.uniqueArray(fc.nat(7), { maxLength: 5 }),
  reopens: fc.constantFrom(false, false, false, false, false, false, true),
});

it("a queue message is available, claimed, dead or gone, whatever the commits and restarts", async () => {
  const property = fc.asyncProperty(fc.array(queueStep, { maxLength: 40, size: "max" }), (steps) =>
    withReplicas(async (clock, replicas) => {
      const record = (command: StreamCommand): void => replicas.forEach((replica) => replica.record(command));
      const common = { name: "q", filter: "#" as TopicFilter, messagesMax: null, bytesMax: null };
      record({ kind: "define", definition: { ...common, kind: "stream", ageSecondsMax: null } });
      record({
        kind: "define",
        definition: { ...common, kind: "queue", attemptsMax, ackTimeoutSeconds: 60, whenFull: "refuse" },
      });
      const model: { state: "available" | "claimed" | "dead" | "gone"; attempts: number; claim: number }[] = [];
      const [id, now] = [queueId, clock.wallTime()];
      for (const [claim, { action, offsets, reopens }] of steps.entries()) {
        const inState = (...states: string[]): typeof model =>
          offsets.flatMap((offset) => model[offset] ?? []).filter(({ state }) => states.includes(state));
        if (action === "append") {
          for (const replica of replicas) replica.append(queueId, "a", "job");
          model.push({ state: "available", attempts: 0, claim: -1 });
        } else if (action === "claim") {
          record({ kind: "claim", id, claim, now, count: 2, offsets });
          for (const job of inState("available").slice(0, 2))
            Object.assign(job, { state: "claimed", attempts: job.attempts + 1, claim });
        } else if (action === "ack") {
          record({ kind: "settle", id, now, acknowledged: offsets.slice(0, 1), expired: [], released: [] });
          const job = model[offsets[0] ?? -1];
          if (job !== undefined && job.state !== "dead") job.state = "gone";
        } else if (action === "fail") {
          const released = offsets.map(
            (offset) => ({ offset, claim: model[offset]?.claim ?? -1, failure: "rejected", worker: "w" }) as const,
          );
          record({ kind: "settle", id, now, acknowledged: [], expired: [], released });
          for (const job of inState("claimed")) job.state = job.attempts < attemptsMax ? "available" : "dead";
        } else if (action === "purge") {
          record({ kind: "purge", id, offsets });
          for (const job of inState("available", "claimed", "dead")) job.state = "gone";
        } else if (action === "restart") {
          record({ kind: "restart", slotsEnd: null });
          for (const job of model)
            if (job.state === "claimed") Object.assign(job, { state: "available", attempts: job.attempts - 1 });
        } else {
          record({ kind: action, id, offsets });
          for (const job of inState("dead"))
            Object.assign(job, { state: action === "retry" ? "available" : "gone", attempts: 0 });
        }
        await (reopens ? replicas[0].journal.close().then(() => replicas[0].open()) : replicas[0].journal.settled());
        // A search advances the head of the queue, which a retried dead letter must move back.
        await replicas[0].journal.readStreams({ kind: "available", id, from: 0, limit: 1 });
      }
      const offsetsIn = (state: string): number[] =>
        model.flatMap((job, offset) => (job.state === state ? [offset] : []));
      const statuses = [];
      for (const { journal } of replicas) {
        await journal.settled();
        const available = await journal.readStreams({ kind: "available", id, from: 0, limit: 100 });
        assert.deepEqual(
          available?.messages.map(({ offset }) => offset),
          offsetsIn("available"),
        );
        const dead = await journal.readStreams({ kind: "deadLetters", id, from: 0, limit: 100 });
        assert.deepEqual(
          dead?.messages.map(({ offset }) => offset),
          offsetsIn("dead"),
        );
        const changes = await journal.readStreams({ kind: "watch", after: -1 });
        const { messages, inflight, deadLetters } = changes.statuses[1]?.queue ?? {};
        const claimed = offsetsIn("claimed").length;
        assert.deepEqual(
          [messages, inflight, deadLetters],
          [offsetsIn("available").length + claimed, claimed, offsetsIn("dead").length],
        );
        statuses.push(changes);
      }
      assert.deepEqual(statuses[0], statuses[1]);
    }),
  );
  await fc.assert(property, { seed: 1, numRuns: 25 });
});

it("a replica with a corrupt copy of a job keeps the same counters as the other replicas", () =>
  withReplicas(async (clock, replicas) => {
    const [id, now, offsets] = [1, clock.wallTime(), [0]];
    const applyToBoth = async (command: StreamCommand): Promise<void> => {
      const statuses = [];
      for (const replica of replicas) {
        replica.record(command);
        await replica.journal.settled();
        statuses.push((await replica.journal.readStreams({ kind: "watch", after: -1 })).statuses);
      }
      assert.deepEqual(statuses[0], statuses[1], `after ${command.kind}`);
    };
    const common = { name: "q", filter: "#" as TopicFilter, messagesMax: null, bytesMax: null };
    const settings = { attemptsMax: 1, ackTimeoutSeconds: 60, whenFull: "refuse" } as const;
    await applyToBoth({ kind: "define", definition: { kind: "queue", ...common, ...settings } });
    for (const replica of replicas) replica.append(id, "a", "job");
    await replicas[0].corrupt(offsetKey(KeySpace.queueMessage, id, 0));

    await applyToBoth({ kind: "claim", id, claim: 1, now, count: 1, offsets });
    const released = [{ offset: 0, claim: 1, failure: "rejected", worker: "w" }] as const;
    await applyToBoth({ kind: "settle", id, now, acknowledged: [], expired: [], released });
    await applyToBoth({ kind: "retry", id, offsets });

    const pages = replicas.map(({ journal }) => journal.readStreams({ kind: "available", id, from: 0, limit: 1 }));
    const isCorrupt = (await Promise.all(pages)).map((page) => page?.messages.map(({ message }) => message === null));
    assert.deepEqual(isCorrupt, [[true], [false]]);
  }));

for (const [seed, messagesMax] of [null, 9, null].entries()) {
  it(`purges and limits per topic leave the same messages before and after a rewrite (seed ${seed})`, () =>
    withReplicas(async (_, replicas) => {
      const random = new SeededRandom(seed);
      const [hiding, rewriting] = replicas;
      const pace = new ManualClock();
      const reopen = async (): Promise<void> => {
        for (const { journal } of replicas) await journal.close();
        await Promise.all([hiding.open(), rewriting.open(pace)]);
        // Only a store that is watched maintains its streams.
        await rewriting.journal.readStreams({ kind: "watch", after: 0 });
      };
      let model: { offset: number; topic: string }[] = [];
      let [next, perTopic] = [0, Infinity];
      const define = (wanted: number): void => {
        perTopic = wanted;
        const limits = {
          messagesMax,
          bytesMax: null,
          ageSecondsMax: null,
          ...(wanted < Infinity && { messagesPerTopicMax: wanted }),
        };
        for (const replica of replicas)
          replica.record({
            kind: "define",
            definition: { kind: "stream", name: "s", filter: "#" as TopicFilter, ...limits },
          });
      };
      define(seed === 0 ? Infinity : 3);
      await reopen();
      for (let step = 0; step < 60; step++) {
        const [choice, topic = ""] = [random.below(20), topics[random.below(topics.length)]];
        if (choice < 14) {
          for (let left = 1 + random.below(12); left > 0; left--, next++) {
            const payload = `${next}`.padEnd(random.below(9000));
            for (const replica of replicas) replica.append(streamId, topic, payload);
            model.push({ offset: next, topic });
          }
        } else if (choice < 17) {
          for (const replica of replicas)
            replica.record({ kind: "erase", id: streamId, filter: topic as TopicFilter, before: next, messages: 0 });
          model = model.filter((each) => each.topic !== topic);
        } else if (seed === 2 && choice < 19) define([1, 4, Infinity][random.below(3)] ?? 1);
        else if (choice === 19) await reopen();
        model = model
          .filter((each, at, all) => all.slice(at).filter((other) => other.topic === each.topic).length <= perTopic)
          .slice(-(messagesMax ?? Infinity));
        for (const replica of replicas) {
          await replica.journal.settled();
          pace.advance(100);
          const from = random.below(2) * random.below(next + 1);
          const { found, lost } = await replica.read(from, next, null);
          assert.deepEqual(
            found,
            model.filter(({ offset }) => offset >= from).map(({ offset }) => `${offset} ${offset}`),
            `step ${step}`,
          );
          if (messagesMax === null) assert.equal(lost, 0);
        }
      }
      const extent = async () =>
        (await rewriting.journal.readStreams({ kind: "extent", id: streamId })) ?? assert.fail();
      for (; (await extent()).isErasing === true; await nextTurn()) pace.advance(1);
      const { first, erased = 0, damagedBlocks } = await extent();
      assert.deepEqual([next - first - erased, damagedBlocks], [model.length, 0]);
      assert.deepEqual((await rewriting.read(0, next, null)).found, (await hiding.read(0, next, null)).found);
    }));
}

it("a purge of a compacted stream does not bring back the messages that its size limit has removed", async () => {
  const replica = new Replica(new ManualClock(1_700_000_000_000));
  await replica.open(new ManualClock(0));
  const limits = { messagesMax: 2, bytesMax: null, ageSecondsMax: null, messagesPerTopicMax: 1 };
  replica.record({ kind: "define", definition: { kind: "stream", name: "s", filter: "#" as TopicFilter, ...limits } });
  for (const topic of ["a", "b", "c", "d"]) replica.append(streamId, topic, topic);
  replica.record({ kind: "erase", id: streamId, filter: "d" as TopicFilter, first: 2, before: 4, messages: 1 });
  await replica.journal.settled();
  const { found } = await replica.read(0, 4, null);
  await replica.journal.close();
  assert.deepEqual(found, ["2 c"]);
});
