import assert from "node:assert/strict";
import { once } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import { duplexPair } from "node:stream";
import { after, it } from "node:test";
import threads, { type WorkerOptions } from "node:worker_threads";
import type { IClientOptions } from "mqtt";

import { type MqttJs, startEmbedded } from "../../../test/kit/embedded-under-test.ts";
import { heldTimersOption } from "../../../test/kit/preload.ts";
import { operationOf } from "../operations/mod.ts";

// A shard that responds a second late would count as unreachable, and `publish` would not report its losses.
const execArgv = [heldTimersOption(operationOf("awaitRoom").answerMilliseconds ?? assert.fail())];
threads.Worker = new Proxy(threads.Worker, {
  construct: (Worker, [program, options]: [URL, WorkerOptions]) => new Worker(program, { ...options, execArgv }),
});
syncBuiltinESMExports();

const site = await startEmbedded({}, { shards: 2, max_in_mem_pending_messages: 200 });
after(() => site[Symbol.asyncDispose]());

/** Connects clients until one is on another shard than the application's subscriptions. */
async function connectElsewhere(options: IClientOptions = {}): Promise<MqttJs> {
  for (let attempts = 0; attempts < 100; attempts++) {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    using _ = await site.broker.subscribe("probe", ({ client }) => resolve(client));
    const device = await site.connect(options);
    device.client.publish("probe", "");
    if ((await promise) === null) return device;
  }
  return assert.fail("all clients are on one shard");
}

it("reading the client of a message from another shard logs one warning", async () => {
  for (let count = 0; count < 2; count++) await connectElsewhere();
  assert.equal(site.logged.filter((line) => line.includes("use message.publisherId")).length, 1);
});

it("publish reports each message that a stalled subscriber and a stalled group lose on any shard", async () => {
  for (const filter of ["a", "$share/g/a"]) {
    for (const connect of [connectElsewhere, (options: IClientOptions) => site.connect(options)]) {
      const { client } = await connect({ properties: { receiveMaximum: 1 } });
      await client.subscribeAsync(filter, { qos: 1 });
      client.handleMessage = () => {};
    }
  }
  let [reported, lost] = [0, 0];
  using _ = site.broker.on("dropped", ({ count }) => (lost += count));
  for (let count = 0; count < 1000; count++)
    reported += (await site.broker.publish({ topic: "a", qos: 1 })).dropped ?? 0;
  // The response follows the events of each shard.
  await site.broker.stats();
  assert.ok(lost > 2 * 799);
  assert.equal(reported, lost);
});

it("handle closes the stream, and logs an error", async () => {
  const [, stream] = duplexPair();
  site.broker.handle(stream);
  await once(stream, "close");
  assert.ok(site.logged.includes("broker.handle failed; closing the stream"));
});
