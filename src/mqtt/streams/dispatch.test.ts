// Runs workers and readers on a real store with a manual clock, and counts what they cost.
import assert from "node:assert/strict";
import { it } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { type Loop, ManualClock, nextTurn, SeededRandom, silentLogger } from "../../foundation/base/mod.ts";
import { type QueueConfig, queueDefinition, type StreamConfig, streamDefinition } from "../../foundation/config/mod.ts";
import { type TopicFilter, topicName } from "../../foundation/protocol/mod.ts";
import { restoredJournal } from "../../../test/fixtures/store/restored-journal.ts";
import {
  type DestinationDefinition,
  Publication,
  type QueueStatus,
  type ReadStreams,
} from "../../storage/store/mod.ts";
import { Destinations, type KnownDestination } from "./destinations.ts";
import { GroupWindow, windowLimits } from "./group-window.ts";
import { type PumpDependencies, QueuePump } from "./queue-pump.ts";
import type { QueueDelivery, QueueWorker } from "./queue-worker.ts";
import { Readers } from "./readers.ts";
import { StreamAccess } from "./stream-access.ts";
import type { StreamOutput } from "./stream-reader.ts";

const id = 1;

interface Job extends QueueDelivery {
  readonly worker: QueueWorker;
}

class Site implements AsyncDisposable {
  readonly clock = new ManualClock();
  /** The deliveries that the test has not taken yet. */
  readonly jobs: Job[] = [];
  /** Reads, the messages that they return, and calls of outputs. */
  operations = 0;
  /** Called between a search and its claim. */
  onSearched = (): void => {};
  access!: StreamAccess;
  known!: KnownDestination;
  pump!: QueuePump;
  readers!: Readers;
  readonly #path = temporaryFolder("dispatch");
  #journal!: Awaited<ReturnType<typeof restoredJournal>>;
  #definition!: DestinationDefinition;
  #hasGroup = false;
  #running = 0;
  #steps = 0;

  static queue(settings: Partial<QueueConfig> = {}): Promise<Site> {
    return new Site().start(queueDefinition({ name: "q" }, { filter: "#", ...settings }));
  }

  static stream(max_messages: number | null = null): Promise<Site> {
    return new Site().start(streamDefinition({ name: "s" }, { filter: "#", max_messages }));
  }

  /** The workers of this site are the members of a consumer group. */
  static group(settings: Partial<StreamConfig> = {}): Promise<Site> {
    const site = new Site();
    site.#hasGroup = true;
    return site.start(streamDefinition({ name: "s" }, { filter: "#", ack_timeout_seconds: 604_800, ...settings }));
  }

  get status(): QueueStatus {
    return this.known.status.queue ?? assert.fail("no queue");
  }

  async start(definition: DestinationDefinition): Promise<this> {
    const { clock } = this;
    const journal = await restoredJournal(this.#path, clock);
    this.#journal = journal;
    const loop = { now: () => clock.now(), after: clock.after.bind(clock), wake: () => void this.#steps++ };
    const read: ReadStreams = async (request) => {
      if (request.kind === "watch") return journal.readStreams(request);
      const response = await this.#track(journal.readStreams(request));
      this.operations += 1 + (response instanceof Object && "isLast" in response ? response.messages.length : 0);
      if (request.kind === "available") this.onSearched();
      return response;
    };
    const access = Object.assign(new StreamAccess(journal, loop as unknown as Loop, silentLogger), { read });
    this.access = access;
    access.record({ kind: "define", definition });
    this.#definition = definition;
    if (this.#hasGroup) access.record({ kind: "group", group: { stream: id, name: "g", filter: null }, offset: 0 });
    access.record({ kind: "restart", slotsEnd: 1 });
    await journal.settled();
    let changed: ((known: KnownDestination) => void) | null = null;
    const destinations = new Destinations(access, { defined: () => {}, changed: (known) => changed?.(known) });
    await destinations.refresh("own");
    const [group] = destinations.groupsOf(id);
    const hasMembers = (): boolean => this.pump.workers.size > 0;
    const members = { hasMembers, hasIdleMember: (): boolean => this.pump.hasIdleWorker };
    const window = group && new GroupWindow(group, { access, destinations, logger: silentLogger, ...members });
    this.known = group ?? destinations.all.get(id) ?? assert.fail("not defined");
    const atTurnEnd = (step: () => boolean): void => void this.#track(nextTurn().then(() => step() || atTurnEnd(step)));
    this.pump = new QueuePump(this.known, {
      access,
      atTurnEnd,
      window,
      newKey: () => `${this.#steps++}`,
    } as PumpDependencies);
    this.readers = new Readers({ access, atTurnEnd, logger: silentLogger, statistics: { messagesPublished: 0 } });
    changed = ({ status }) => {
      window?.changed();
      if (status.queue === null) this.readers.changed(id);
      else this.pump.changed();
    };
    destinations.follow();
    return this;
  }

  async restart(): Promise<void> {
    await this[Symbol.asyncDispose]();
    this.jobs.length = 0;
    await this.start(this.#definition);
  }

  worker(inflightMax: number, filter: string | null = null): QueueWorker {
    const worker: QueueWorker = this.pump.open("w", {
      filter: filter as TopicFilter | null,
      room: () => {
        this.operations++;
        return inflightMax - worker.held.size;
      },
      admits: () => true,
      send: (delivery) => {
        this.jobs.push({ ...delivery, worker });
        return "sent";
      },
    });
    worker.wake();
    return worker;
  }

  /** Returns the offsets that the reader gets. */
  reader(filter: string, from: number, isReady = (): boolean => true): number[] {
    const offsets: number[] = [];
    const names = { clientId: "r", subscription: filter, filter: filter as TopicFilter, session: () => null };
    const output: StreamOutput = {
      isReady: () => {
        this.operations++;
        return isReady();
      },
      offer: ({ offset }) => {
        offsets.push(offset);
        return "done";
      },
    };
    this.readers.open({ stream: this.known, ...names, from, output }).wake();
    return offsets;
  }

  publish(name: string, count = 1): void {
    const topic = { name: topicName(name), bytes: Buffer.from(name) };
    const head = { qos: 1, retain: false, messageExpiryInterval: -1, receivedAt: this.clock.now() } as const;
    const content = { payload: Buffer.alloc(0), properties: Buffer.alloc(0), publisherId: "p" };
    for (let left = count; left > 0; left--)
      this.access.log.appended([id], new Publication({ topic, ...head, ...content }));
  }

  /** Advances the clock, and waits until nothing is left to do. */
  async pass(milliseconds = 0): Promise<void> {
    this.clock.advance(milliseconds);
    for (let steps = -1; steps !== this.#steps || this.#running > 0;) {
      steps = this.#steps;
      await this.#journal.settled();
      this.access.onCommitted();
      await nextTurn();
    }
  }

  /** Like {@link pass}, and returns the new deliveries. */
  async take(milliseconds = 0): Promise<Job[]> {
    await this.pass(milliseconds);
    return this.jobs.splice(0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pass();
    this.access.isStopped = true;
    this.pump.stop();
    await this.#journal.close();
  }

  #track<Value>(work: Promise<Value>): Promise<Value> {
    this.#running++;
    return work.finally(() => {
      this.#running--;
      this.#steps++;
    });
  }
}

const named = (jobs: readonly Job[]): string[] => jobs.map(({ offset, attempt }) => `${offset}#${attempt}`);

it("with the default settings, no job becomes a dead letter in an outage of a minute", async () => {
  await using site = await Site.queue();
  for (let count = 0; count < 3; count++) site.worker(200);
  site.publish("a", 1000);
  for (let seconds = 0; seconds < 180; seconds++) {
    for (let jobs = await site.take(1000); jobs.length > 0; jobs = await site.take()) {
      for (const job of jobs) job.worker.settle(job, seconds <= 60 ? "rejected" : null);
    }
  }
  assert.deepEqual([site.status.acknowledged, site.status.deadLetters], [1000, 0]);
});

it("retry delays grow up to their maximum, survive a restart, and do not block other jobs", async () => {
  await using site = await Site.queue({ retry_delay_seconds: 10, max_retry_delay_seconds: 100 });
  site.publish("a");
  site.worker(1);
  let jobs = await site.take();
  for (const [round, delay] of [10_000, 40_000, 100_000].entries()) {
    for (const job of jobs) job.worker.settle(job, "disconnected");
    site.publish("a");
    jobs = await site.take();
    assert.deepEqual(named(jobs), [`${round + 1}#1`]);
    for (const job of jobs) job.worker.settle(job, null);
    await site.restart();
    site.worker(1);
    assert.deepEqual(named(await site.take(delay - 100)), []);
    jobs = await site.take(delay / 4 + 200);
    assert.deepEqual(named(jobs), [`0#${round + 2}`]);
  }
});

it("60 prefetched jobs of 0.4 s run once each with a timeout of 2 s", async () => {
  await using site = await Site.queue({ ack_timeout_seconds: 2 });
  site.publish("a", 60);
  site.worker(60);
  const jobs = await site.take();
  for (const job of jobs) {
    site.worker(1);
    assert.deepEqual(named(await site.take(400)), []);
    job.worker.settle(job, null);
  }
  await site.pass();
  assert.deepEqual([site.status.acknowledged, site.status.redelivered], [60, 0]);
});

it("a stuck job times out although its worker finishes later jobs", async () => {
  await using site = await Site.queue({ ack_timeout_seconds: 2, max_attempts: 1 });
  site.publish("a", 4);
  site.worker(4);
  for (const job of (await site.take()).slice(1)) {
    await site.pass(1000);
    job.worker.settle(job, null);
  }
  await site.pass();
  assert.deepEqual([site.status.acknowledged, site.status.deadLetters], [3, 1]);
});

it("a worker keeps a job for as long as it extends the deadline", async () => {
  await using site = await Site.queue({ ack_timeout_seconds: 2, retry_delay_seconds: 0 });
  site.publish("a");
  const worker = site.worker(1);
  assert.deepEqual(named(await site.take()), ["0#1"]);
  for (let seconds = 0; seconds < 100; seconds++) {
    site.worker(1);
    assert.deepEqual(named(await site.take(1000)), []);
    worker.extend();
  }
  assert.deepEqual(named(await site.take(2000)), ["0#2"]);
});

it("an idle worker gets the job of a shard that is gone when its claim lapses", async () => {
  await using site = await Site.queue({ order_by: "topic" });
  site.publish("a", 2);
  site.access.record({ kind: "claim", id, claim: 99, now: site.access.now(), count: 1, offsets: [0] });
  site.worker(2, "a");
  assert.deepEqual(named([...(await site.take()), ...(await site.take(71_000))]), []);
  site.pump.recheck();
  assert.deepEqual(named(await site.take()), ["0#2"]);
});

it("a key with a long backlog does not block thousands of other keys", async () => {
  await using site = await Site.queue({ order_by: "topic" });
  site.publish("slow", 5000);
  for (let key = 0; key < 1500; key++) site.publish(`k/${key}`, 2);
  site.worker(2000);
  const jobs = await site.take();
  assert.equal(jobs.length, 1501);
  for (const job of jobs.slice(1)) job.worker.settle(job, null);
  assert.equal((await site.take()).length, 1500);
});

for (const [seed, order_by] of [null, "topic", "levels:0", "levels:1"].entries()) {
  it(`with order_by ${order_by}, jobs run in order, and none waits for an idle worker (seed ${seed})`, async () => {
    const random = new SeededRandom(seed);
    await using site = await Site.queue({ order_by, max_attempts: 2, ack_timeout_seconds: 604_800 });
    const model: { topic: string; key: string; state: "waiting" | "held" | "dead" | "gone" }[] = [];
    let held: Job[] = [];
    const isFirst = (job: (typeof model)[number]): boolean =>
      model.find(({ key, state }) => key === job.key && state === "waiting") === job &&
      !model.some(({ key, state }) => key === job.key && state === "held");
    const failed = new Set<object>();
    for (let step = 0; step < 200; step++) {
      const choice = random.below(40);
      if (choice < 12) {
        const levels = [random.below(3), random.below(3)];
        const topic = levels.join("/");
        model.push({ topic, key: `${[model.length, topic, ...levels][seed]}`, state: "waiting" });
        site.publish(topic);
      } else if (choice < 16) {
        site.worker(2, [null, "0/#", "1/#", "2/1"][random.below(4)]);
      } else if (choice < 36) {
        for (const job of held.splice(random.below(held.length + 1), 2)) {
          const entry = model[job.offset] ?? assert.fail();
          entry.state = choice < 26 ? "gone" : job.attempt === 2 ? "dead" : "waiting";
          job.worker.settle(job, choice < 26 ? null : "rejected");
          failed.add(entry);
        }
      } else if (choice === 36) {
        const oldest = model.find(({ state }) => state === "waiting" || state === "dead");
        if (oldest === undefined) continue;
        site.access.record({ kind: "purge", id, offsets: [model.indexOf(oldest)] });
        oldest.state = "gone";
      } else if (choice < 39) {
        site.access.record({ kind: "retry", id, offsets: [...model.keys()] });
        for (const job of model) if (job.state === "dead" && failed.delete(job)) job.state = "waiting";
      } else {
        await site.restart();
        for (const job of model) if (job.state === "held") job.state = "waiting";
        held = [];
      }
      for (const job of [...(await site.take()), ...(await site.take(2000))]) {
        const entry = model[job.offset] ?? assert.fail();
        assert.ok(isFirst(entry), `step ${step}: job ${job.offset} is out of order`);
        entry.state = "held";
        held.push(job);
      }
      for (const job of model.filter(isFirst)) {
        const idle = [...site.pump.workers].filter(
          ({ output }) => output.room() > 0 && job.topic.startsWith(output.filter?.replace("#", "") ?? ""),
        );
        // The worker that has failed a job leaves it to the others.
        assert.ok(idle.length <= Number(failed.has(job)), `step ${step}: job ${model.indexOf(job)} waits`);
      }
    }
    assert.ok(site.status.acknowledged > 10);
  });
}

it("idle workers cost nothing, and a command costs as much with 10,000 devices as with 100", async () => {
  await using site = await Site.queue();
  for (let device = 0; device < 20_000; device++) site.publish(`cmd/offline-${device}`);
  const costs: number[] = [];
  for (const devices of [100, 10_000]) {
    site.operations = 0;
    while (site.pump.workers.size < devices) site.worker(1, `cmd/${site.pump.workers.size}`);
    await site.pass();
    assert.ok(site.operations < 10 * devices, `${site.operations} operations to connect`);
    site.operations = 0;
    site.pump.recheck();
    await site.pass(60_000);
    assert.equal(site.operations, 0);
    for (let device = 0; device < 10; device++) {
      site.publish(`cmd/${device}`);
      const [job = assert.fail("no job")] = await site.take();
      job.worker.settle(job, null);
      await site.pass();
    }
    costs.push(site.operations);
  }
  assert.ok(Math.max(...costs) < 250, `${costs.join(" and ")} operations for 10 commands`);
});

it("a live message costs as much with 10,000 narrowed readers as with 100", async () => {
  await using site = await Site.stream();
  const received: number[][] = [];
  for (const readers of [100, 10_000]) {
    while (received.length < readers) received.push(site.reader(`d/${received.length}/#`, site.known.status.next));
    await site.pass();
    site.operations = 0;
    for (let device = 0; device < 100; device++) site.publish(`d/${device}/t`);
    await site.pass();
    assert.ok(site.operations < 200, `${site.operations} operations with ${readers} readers`);
  }
  assert.deepEqual([received[7], received.flat().length], [[7, 107], 200]);
  assert.ok([...site.readers.of(id)].every(({ position }) => position === 200));
});

it("narrowed readers that join, pause and resume get each of their messages once (seed 1)", async () => {
  const random = new SeededRandom(1);
  await using site = await Site.stream();
  const topics: string[] = [];
  const readers: { filter: string; from: number; offsets: number[] }[] = [];
  let pauses = true;
  for (let step = 0; step < 100; step++) {
    const [filter, from] = [`${random.below(5)}`, Math.max(0, site.known.status.next - random.below(30))];
    readers.push({ filter, from, offsets: site.reader(filter, from, () => !pauses || random.below(6) > 0) });
    const added = Array.from({ length: random.below(40) }, () => `${random.below(5)}`);
    for (const topic of added) site.publish(topic);
    topics.push(...added);
    await site.pass();
  }
  pauses = false;
  for (const reader of site.readers.of(id)) reader.wake();
  await site.pass();
  for (const { filter, from, offsets } of readers) {
    assert.deepEqual(
      offsets,
      [...topics.keys()].filter((offset) => offset >= from && topics[offset] === filter),
    );
  }
});

it("deleted messages count as skipped only for a reader that wants all topics", async () => {
  await using site = await Site.stream(1);
  const received = [site.reader("#", 0), site.reader("own", 0)];
  site.publish("other", 5);
  site.publish("own");
  await site.pass();
  assert.deepEqual([received, site.readers.lost.get(id), site.readers.narrowedGaps.get(id)], [[[5], [5]], 5, 1]);
});

it("the first command in an empty queue wakes only its own worker", async () => {
  await using site = await Site.queue();
  for (let device = 0; device < 500; device++) site.worker(1, `cmd/${device}`);
  await site.pass();
  site.operations = 0;
  site.publish("cmd/499");
  assert.deepEqual([named(await site.take()), site.operations < 25], [["0#1"], true]);
});

for (const order_by of [null, "topic"]) {
  it(`with order_by ${order_by}, the jobs beyond the memory limit of the index are delivered`, async () => {
    await using site = await Site.queue({ order_by });
    site.worker(1000, "a/#");
    await site.pass();
    for (let key = 0; key < 130; key++) site.publish(`a/${key}${"/".repeat(2000)}`, 2);
    const rounds: number[][] = [];
    for (let jobs = await site.take(); jobs.length > 0; jobs = await site.take()) {
      rounds.push(jobs.map(({ offset }) => offset));
      for (const job of jobs) job.worker.settle(job, null);
    }
    const roundOf = (offset: number): number => rounds.findIndex((round) => round.includes(offset));
    assert.deepEqual([rounds.flat().length, site.status.messages, rounds.length > 2], [260, 0, order_by !== null]);
    for (let key = 0; order_by !== null && key < 130; key++) assert.ok(roundOf(2 * key) < roundOf(2 * key + 1));
  });
}

it("a slow key of a consumer group delays only the messages beyond the window, until they are purged", async () => {
  await using site = await Site.group();
  const { messages } = windowLimits;
  site.publish("slow", messages - 1000);
  site.publish("near");
  site.publish("slow", 2000);
  site.publish("far");
  site.worker(10);
  const jobs = await site.take();
  assert.deepEqual(named(jobs), ["0#1", `${messages - 1000}#1`]);
  assert.ok(site.status.messages <= messages);
  site.access.record({ kind: "erase", id, filter: "slow" as TopicFilter, before: messages * 2, messages: 0 });
  for (const job of jobs) job.worker.settle(job, null);
  assert.deepEqual([named(await site.take()), site.status.expired], [[`${messages + 1001}#1`], 0]);
});

it("a consumer group that retention overtakes counts the skipped messages, and continues at the oldest", async () => {
  await using site = await Site.group({ max_messages: 5 });
  site.publish("a", 4);
  const member = site.worker(1);
  await site.take();
  member.close(null);
  site.publish("a", 16);
  await site.pass();
  site.worker(1);
  assert.deepEqual(named(await site.take()), ["15#1"]);
  assert.deepEqual(await site.access.read({ kind: "groupProgress", id: 2 }), { offset: 15, lag: 5, skipped: 15 });
});

for (const [seed, order_by] of ["topic", "levels:0"].entries()) {
  it(`a group by ${order_by} keeps keys in order across retries, purges and restarts (seed ${seed})`, async () => {
    const random = new SeededRandom(seed);
    await using site = await Site.group({ order_by });
    const model: { topic: string; key: string; isOpen: boolean }[] = [];
    let held: Job[] = [];
    const receive = async (milliseconds: number): Promise<void> => {
      for (const job of await site.take(milliseconds)) {
        const { key, topic } = model[job.offset] ?? assert.fail();
        const oldest = model.findIndex((each) => each.key === key && each.isOpen);
        assert.deepEqual([job.offset, job.publication.topic.name], [oldest, topic]);
        assert.ok(!held.some(({ offset }) => model[offset]?.key === key), `${key} is at two members`);
        held.push(job);
      }
    };
    const finish = (job: Job): void => {
      (model[job.offset] ?? assert.fail()).isOpen = false;
      job.worker.settle(job, null);
    };
    for (let step = 0; step < 250; step++) {
      const [choice, topic] = [random.below(60), `${random.below(3)}/${random.below(2)}`];
      if (choice < 24) {
        model.push({ topic, key: order_by === "topic" ? topic : topic.slice(0, 1), isOpen: true });
        site.publish(topic);
      } else if (choice < 30) site.worker(2);
      else if (choice < 46) for (const job of held.splice(random.below(3), 2)) finish(job);
      else if (choice < 52) for (const job of held.splice(0, 1)) job.worker.settle(job, "rejected");
      else if (choice < 56) {
        const leaver = held[0]?.worker;
        leaver?.close("disconnected");
        held = held.filter(({ worker }) => worker !== leaver);
      } else if (choice < 59) {
        site.access.record({ kind: "erase", id, filter: topic as TopicFilter, before: model.length, messages: 0 });
        for (const each of model) if (each.topic === topic) each.isOpen = false;
      } else {
        await site.restart();
        held = [];
      }
      await receive(0);
      await receive(random.below(3000));
    }
    site.worker(10);
    for (await receive(30_000); held.length > 0; await receive(0)) for (const job of held.splice(0)) finish(job);
    assert.deepEqual([model.filter(({ isOpen }) => isOpen), site.status.messages, site.status.expired], [[], 0, 0]);
  });
}

it("only the claim that holds a job can release it", async () => {
  await using site = await Site.queue({ retry_delay_seconds: 0 });
  site.publish("a");
  site.worker(2);
  const [{ claim } = assert.fail("no job")] = await site.take();
  site.pump.claims.release({ offset: 0, claim: claim + 100, failure: "timeout", worker: "earlier" });
  assert.deepEqual([named(await site.take()), site.status.returns], [[], 0]);
});

it("a consumer group ignores a fill that another shard has made first", async () => {
  await using site = await Site.group();
  site.publish("a");
  site.worker(2);
  for (const job of await site.take()) job.worker.settle(job, null);
  site.access.record({ kind: "fill", id: 2, from: 0, to: 1, references: [], lost: 1 });
  await site.pass();
  assert.equal(site.status.expired, 0);
  site.access.record({ kind: "fill", id: 2, from: 0, to: 1, references: [[0, topicName("a")]], lost: 0 });
  site.publish("b");
  assert.deepEqual([named(await site.take()), site.status.messages], [["1#1"], 1]);
});

it("a dead letter that is retried between a search and its claim still goes first in its key", async () => {
  await using site = await Site.queue({ order_by: "topic", max_attempts: 1 });
  site.publish("a");
  site.worker(2);
  for (const job of await site.take()) job.worker.settle(job, "rejected");
  await site.pass();
  site.onSearched = () => {
    site.onSearched = () => {};
    site.access.record({ kind: "retry", id, offsets: [0] });
  };
  site.publish("a");
  const jobs = await site.take();
  assert.deepEqual(named(jobs), ["0#1"]);
  for (const job of jobs) job.worker.settle(job, null);
  assert.deepEqual(named(await site.take()), ["1#1"]);
});

it("a group serves other keys while a failing key has a long backlog, and while that key catches up", async () => {
  await using site = await Site.group();
  site.publish("bad", 12_000);
  site.publish("other");
  site.worker(10);
  for (const job of await site.take()) job.worker.settle(job, "rejected");
  assert.deepEqual(named(await site.take()), ["12000#1"]);
  for (const job of await site.take(2000)) job.worker.settle(job, null);
  await site.restart();
  site.publish("later");
  site.worker(10);
  assert.deepEqual(named(await site.take()), ["1#1", "12000#1", "12001#1"]);
});

for (const kind of ["queue", "group"] as const) {
  for (const prefetched of [1, 100]) {
    it(`a ${kind} finishes the other jobs if two crash a worker that prefetches ${prefetched}`, async () => {
      await using site = await Site[kind]();
      for (let key = 0; key < 12; key++) site.publish(`k/${key}`);
      for (let starts = 0; starts < 6; starts++) {
        const worker = site.worker(prefetched);
        for (let steps = 0; steps < 40; steps++) {
          await site.pass(100);
          const job = site.jobs.shift();
          if (job?.offset === 0 || job?.offset === 5) break;
          if (job !== undefined) worker.settle(job, null);
        }
        worker.close("disconnected");
        await site.take(600_000);
      }
      assert.equal(site.status.acknowledged, 10);
    });
  }

  for (const prefetched of [1, 20]) {
    it(`a ${kind} finishes the other jobs after one restart of a worker that prefetches ${prefetched}`, async () => {
      await using site = await Site[kind]();
      for (let key = 0; key < 30; key++) site.publish(`k/${key}`);
      const crashing = site.worker(prefetched);
      await site.take();
      crashing.close("disconnected");
      await site.pass(22_000);
      const restarted = site.worker(prefetched);
      const offsets: number[] = [];
      for (let steps = 0; steps < 40; steps++) {
        for (const job of await site.take(100)) {
          offsets.push(job.offset);
          restarted.settle(job, null);
        }
      }
      assert.equal(offsets.indexOf(0), 29);
    });
  }

  it(`a ${kind} gives a silent worker only an occasional job, until it responds`, async () => {
    await using site = await Site[kind]({ ack_timeout_seconds: 100 });
    const hung = site.worker(100);
    site.publish("first");
    await site.take();
    await site.pass(100_000);
    site.worker(100);
    const shareAfter = async (milliseconds: number): Promise<number> => {
      await site.pass(milliseconds);
      for (let key = 0; key < 10; key++) site.publish(`${milliseconds}/${key}`);
      const jobs = await site.take();
      for (const job of jobs) if (job.worker !== hung) job.worker.settle(job, null);
      return jobs.filter(({ worker }) => worker === hung).length;
    };
    assert.deepEqual([await shareAfter(2000), await shareAfter(500_000), await shareAfter(1)], [0, 1, 0]);
    hung.extend();
    assert.ok((await shareAfter(0)) >= 4);
  });
}

it("with three attempts, an outage makes no dead letters, but bad jobs among good jobs do", async () => {
  await using site = await Site.queue({ max_attempts: 3 });
  site.worker(100);
  site.publish("a", 20);
  for (let seconds = 0; seconds < 90; seconds += 3) {
    for (const job of await site.take(3000)) job.worker.settle(job, seconds < 60 ? "rejected" : null);
  }
  assert.deepEqual([site.status.acknowledged, site.status.deadLetters], [20, 0]);
  site.publish("bad", 2);
  for (let seconds = 0; seconds < 12; seconds++) {
    site.publish("good");
    for (const job of await site.take(1000)) job.worker.settle(job, job.offset < 22 ? "rejected" : null);
  }
  assert.equal(site.status.deadLetters, 2);
});

it("with three attempts, a lone job outlasts an outage of 15 s", async () => {
  await using site = await Site.queue({ max_attempts: 3 });
  site.worker(1);
  site.publish("a");
  for (let seconds = 0; seconds < 90; seconds += 3) {
    for (const job of await site.take(3000)) job.worker.settle(job, seconds <= 15 ? "rejected" : null);
  }
  assert.deepEqual([site.status.acknowledged, site.status.deadLetters], [1, 0]);
});
