import assert from "node:assert/strict";
import { mkdirSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { useBuiltThreads } from "../../../../test/kit/built-threads.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { type Logger, ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import type { TopicFilter } from "../../../foundation/protocol/mod.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import type { FlowStatus } from "./flow-status.ts";
import { Flows } from "./flows.ts";

useBuiltThreads();

it("an unreadable flows folder is reported once, and polled again", async () => {
  const directory = temporaryFolder("flows");
  const clock = new ManualClock();
  const errors: string[] = [];
  const logger: Logger = { ...silentLogger, error: (message) => void errors.push(message) };
  const flows = new Flows({
    directory,
    openClient: () => assert.fail("there is no flow"),
    publish: (messages) => Promise.resolve(messages.length),
    sessions: new Map(),
    wallTimeOf: (moment) => moment,
    clock,
    logger,
  });
  rmdirSync(directory);
  writeFileSync(directory, "a file");
  clock.advance(2000);
  assert.deepEqual(errors, ["cannot read the flows directory; keeping the current flows"]);
  rmSync(directory);
  mkdirSync(directory);
  writeFileSync(`${directory}/wrong.yaml`, "to: {}\n");
  clock.advance(1000);
  assert.deepEqual([...flows.problems.keys()], ["wrong"]);
  await flows.stop();
});

it("a caller that sends a message while the flow's file changes is asked to retry", async () => {
  const directory = temporaryFolder("flows-change");
  const write = (to: object): void =>
    writeFileSync(join(directory, "uplinks.yaml"), JSON.stringify({ source: { http: true }, to }));
  write({});
  await using broker = new MemoryBroker();
  const flows = new Flows({
    directory,
    openClient: (given) => broker.shard.openLocalClient(given),
    publish: (messages) => Promise.resolve(messages.length),
    sessions: broker.shard.sessions.local,
    wallTimeOf: (moment) => moment,
    clock: new ManualClock(),
    logger: silentLogger,
  });
  write({ topic: "'devices'" });
  flows.reload();
  const message = { payload: Buffer.from("1"), contentType: "" };
  assert.equal((await flows.send("uplinks", message))?.outcome, "later");
  assert.equal(flows.send("others", message), null);
  await flows.stop();
});

it("a connection test while the broker stops fails without waiting", async () => {
  const directory = temporaryFolder("flows-stop");
  mkdirSync(join(directory, "connections"));
  writeFileSync(join(directory, "connections/archive.yaml"), "file: { directory: ../archive }\n");
  const flows = new Flows({
    directory,
    openClient: () => assert.fail("there is no flow"),
    publish: (messages) => Promise.resolve(messages.length),
    sessions: new Map(),
    wallTimeOf: (moment) => moment,
    clock: new ManualClock(),
    logger: silentLogger,
  });
  await flows.stop();
  assert.deepEqual(await flows.testConnection("archive"), { ok: false, error: "the broker is shutting down" });
});

it("a flow whose file is invalid at startup has a queue like other flows, and refuses the overflow", async () => {
  using folder = testFolder();
  const directory = temporaryFolder("flows-mistake");
  writeFileSync(join(directory, "readings.yaml"), "to: {}\n");
  const queueLimits = { queuedMessagesMax: 5, storedMessagesMax: 0, queuedBytesMax: 1e9 };
  const options = { clientId: "$flow/readings", queueLimits, windowMessages: 1, windowBytes: 1, receive: () => {} };
  {
    await using broker = await DurableBroker.start(folder.path);
    broker.shard.openLocalClient(options);
    await broker.stored();
  }
  await using broker = await DurableBroker.start(folder.path, 1);
  const { shard, clock } = broker;
  const flows = new Flows({
    directory,
    openClient: (given) => shard.openLocalClient(given),
    publish: (messages) => Promise.resolve(messages.length),
    sessions: shard.sessions.local,
    wallTimeOf: (moment) => moment,
    clock,
    logger: silentLogger,
  });
  const session = shard.sessions.local.get("$flow/readings");
  assert.deepEqual([session?.refusesWhenFull, session?.queueLimits.queuedMessagesMax], [true, 10_000_000]);
  await flows.stop();
});

it("flows that publish to each other make progress when both queues are full", async () => {
  await using broker = new MemoryBroker();
  const { shard, clock, actions } = broker;
  const directory = temporaryFolder("flows-circle");
  for (const [name, from, to] of [
    ["there", "a", "'b'"],
    ["back", "b", "'a'"],
  ] as const) {
    const flow = { from: [from], to: { topic: to }, queue: { messages: 3 }, paused: true };
    writeFileSync(join(directory, `${name}.yaml`), JSON.stringify(flow));
  }
  const flows = new Flows({
    directory,
    openClient: (given) => shard.openLocalClient(given),
    publish: (...given) => actions.publishInOrder(...given),
    sessions: shard.sessions.local,
    wallTimeOf: (moment) => moment,
    clock,
    logger: silentLogger,
  });
  const publisher = broker.stream();
  publisher.connect("p");
  for (let count = 0; count < 4; count++) for (const topic of ["a", "b"]) publisher.publish(topic, "x", { qos: 1 });
  await broker.settled();
  assert.deepEqual(
    flows.read().map(({ queuedMessages }) => queuedMessages),
    [3, 3],
  );
  for (const name of ["there", "back"]) flows.control(name, "resume");
  // Little at once: the thread has to begin meanwhile, and would count as held up.
  while (flows.read().some(({ queuedMessages }) => queuedMessages > 0)) await broker.advance(0.0001);
  // Each flow writes its own three messages and the other flow's three, and skips its own when they return.
  assert.deepEqual(
    flows.read().flatMap(({ written, filtered }) => [written, filtered]),
    [6, 3, 6, 3],
  );
  const stopping = flows.stop();
  await broker.advance(10);
  await stopping;
});

it("a slow flow that others publish to takes little beyond its limit, however much comes for them", async () => {
  await using broker = new MemoryBroker();
  const { shard, clock, actions } = broker;
  const directory = temporaryFolder("flows-overload");
  for (const [name, from, to] of [
    ["quick", "a", "'b'"],
    ["slow", "b", "'a'"],
  ] as const) {
    const flow = { from: [from], to: { topic: to }, queue: { messages: 100 }, batch: { messages: 100 }, paused: true };
    writeFileSync(join(directory, `${name}.yaml`), JSON.stringify(flow));
  }
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  let attempts = 0;
  const flows = new Flows({
    directory,
    openClient: (given) => shard.openLocalClient(given),
    async publish(messages, ...rest) {
      // The slow one has been refused once, and is busy from then on.
      if (messages[0]?.topic === "a" && ++attempts > 1) await released;
      return actions.publishInOrder(messages, ...rest);
    },
    sessions: shard.sessions.local,
    wallTimeOf: (moment) => moment,
    clock,
    logger: silentLogger,
  });
  const read = (name: string): FlowStatus => flows.read().find((flow) => flow.name === name) ?? assert.fail(name);
  const publisher = broker.stream();
  publisher.connect("p");
  const fill = (name: string, topic: string): void => {
    for (let room = 100 - read(name).queuedMessages; room > 0; room--) publisher.publish(topic, "x", { qos: 1 });
  };
  fill("quick", "a");
  fill("slow", "b");
  await broker.settled();
  flows.control("slow", "resume");
  while (read("slow").errors === 0) await broker.advance(0.0001);
  flows.control("quick", "resume");
  while (read("quick").errors === 0 && read("slow").queuedMessages < 5000) {
    fill("quick", "a");
    await broker.advance(0.0001);
  }
  const { queuedMessages } = read("slow");
  release();
  while (flows.read().some((flow) => flow.queuedMessages > 0)) await broker.advance(0.0001);
  const stopping = flows.stop();
  await broker.advance(10);
  await stopping;
  assert.equal(queuedMessages, 1100);
});

for (const [kind, input] of Object.entries({ topics: { from: ["a"] }, HTTP: { source: { http: true } } })) {
  it(`the output of a flow from ${kind} waits for cluster links until the flow has stopped`, async () => {
    await using broker = new MemoryBroker();
    const { shard, clock } = broker;
    const directory = temporaryFolder("flows-paced");
    writeFileSync(join(directory, "copy.yaml"), JSON.stringify({ ...input, to: { topic: "'b'" } }));
    const taken = Promise.withResolvers<number>();
    const batches: { mayWait?: () => boolean }[] = [];
    const flows = new Flows({
      directory,
      openClient: (given) => shard.openLocalClient(given),
      publish(_messages, _onImpossible, options = {}) {
        batches.push(options);
        return taken.promise;
      },
      storage: { retained: shard.retained, commit: (work) => broker.actions.commit(work) },
      sessions: shard.sessions.local,
      wallTimeOf: (moment) => moment,
      clock,
      logger: silentLogger,
    });
    const publisher = broker.stream();
    publisher.connect("p");
    publisher.publish("a", "x", { qos: 1 });
    const sent = flows.send("copy", { payload: Buffer.from("x"), contentType: "" });
    while (batches.length === 0) await broker.advance(0.0001);
    clock.advance(15_001);
    const before = batches[0]?.mayWait?.();
    taken.resolve(1);
    await Promise.all([flows.stop(), broker.advance(10)]);
    assert.deepEqual([before, batches[0]?.mayWait?.()], [true, false]);
    assert.equal((await sent)?.outcome, kind === "HTTP" ? "queued" : undefined);
  });
}

it("after a failover, the queue of a flow whose file is missing takes messages until it is deleted", async () => {
  await using broker = new MemoryBroker();
  const { shard, clock, actions } = broker;
  const queueLimits = { queuedMessagesMax: 5, storedMessagesMax: 0, queuedBytesMax: 1e9 };
  const earlier = shard.openLocalClient({
    clientId: "$flow/readings",
    queueLimits,
    windowMessages: 1,
    windowBytes: 1,
    receive: () => {},
  });
  earlier.subscribe(["a" as TopicFilter]);
  earlier.close();
  const flows = new Flows({
    directory: temporaryFolder("flows-missing"),
    mayLackFile: () => true,
    openClient: (given) => shard.openLocalClient(given),
    publish: (messages) => Promise.resolve(messages.length),
    sessions: shard.sessions.local,
    wallTimeOf: (moment) => moment,
    clock,
    logger: silentLogger,
  });
  await actions.publish({ topic: "a", payload: "x", qos: 1 });
  assert.deepEqual(
    flows.read().map(({ state, queuedMessages }) => [state, queuedMessages]),
    [["invalid", 1]],
  );
  await flows.deleteQueue("readings");
  assert.deepEqual(flows.read(), []);
  await flows.stop();
});

it("the backlog of a flow that has stopped with its shard is not listed as orphaned", async () => {
  const directory = temporaryFolder("flows-stopped");
  writeFileSync(join(directory, "readings.yaml"), `from: [a]\npaused: true\nto: { topic: '"b"' }\n`);
  await using broker = new MemoryBroker();
  const flows = new Flows({
    directory,
    openClient: (given) => broker.shard.openLocalClient(given),
    publish: (messages) => Promise.resolve(messages.length),
    sessions: broker.shard.sessions.local,
    wallTimeOf: (moment) => moment,
    clock: new ManualClock(),
    logger: silentLogger,
  });
  await broker.actions.publish({ topic: "a", payload: "x", qos: 1 });
  await flows.stop();
  assert.deepEqual(flows.read(), []);
});
