// The features that MQTT clients use. A job has `size` messages, or a tenth as many clients.
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { type FeatureJob, inWindow, reading, received, type Site } from "./site.ts";

const persistent = { clean: false, properties: { sessionExpiryInterval: 3600 } };

/** Publishes on 100 topics below `prefix`, and waits until a subscriber of `filter` has `count` messages. */
async function pass(
  site: Site,
  size: number,
  prefix: string,
  { filter = `${prefix}/#`, count = size } = {},
): Promise<void> {
  const done = received([await site.subscriber(filter)], count);
  await site.publish(size, (at) => `${prefix}/${at % 100}`);
  await done;
}

async function read(site: Site, filter: string, count: number): Promise<void> {
  const client = await site.connect();
  await Promise.all([received([client], count), client.subscribeAsync(filter, { qos: 1 })]);
}

async function toWebhook(site: Site, size: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let left = size;
  await using server = createServer((request, response) => {
    void json(request).then((rows) => {
      response.end();
      if ((left -= (rows as unknown[]).length) <= 0) resolve();
    });
  });
  await new Promise<void>((listening) => void server.listen(0, "127.0.0.1", listening));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await site.api("POST", "/connections", { name: "web", values: { http: { url } } });
  await site.api("POST", "/flows", { name: "web", values: { from: ["web/#"], to: { connection: "web" } } });
  await site.publish(size, (at) => `web/${at % 100}`);
  await promise;
  server.closeAllConnections();
}

const standardJobs: readonly FeatureJob[] = [
  { name: "publish and receive", run: (site, size) => pass(site, size, "plain") },
  { name: "retain", run: (site, size) => site.publish(size, (at) => `state/${at % 100}/${at}`, { retain: true }) },
  { name: "fetch retained messages", run: (site, size) => read(site, "state/#", size) },
  {
    name: "subscribe and unsubscribe",
    async run(site, size) {
      const client = await site.connect();
      await inWindow(size / 2, (at) =>
        client.subscribeAsync(`filter/${at}/+`).then(() => client.unsubscribeAsync(`filter/${at}/+`)),
      );
    },
  },
  {
    name: "share among four workers",
    async run(site, size) {
      const done = received(await Promise.all([1, 2, 3, 4].map(() => site.subscriber("$share/g/shared/#"))), size);
      await site.publish(size, (at) => `shared/${at % 100}`);
      await done;
    },
  },
  {
    name: "request and respond, one at a time",
    async run(site, size) {
      const [device, backend] = [await site.subscriber("ask"), await site.subscriber("reply")];
      device.on("message", (_, payload) => void device.publish("reply", payload));
      const ask = (): unknown => backend.publish("ask", reading, { properties: { responseTopic: "reply" } });
      backend.on("message", ask);
      await Promise.all([received([backend], size / 4), ask()]);
      backend.removeAllListeners("message");
    },
  },
  {
    name: "publish wills",
    async run(site, size) {
      const done = received([await site.subscriber("wills/#")], size / 10);
      await inWindow(size / 10, async (at) => {
        const client = await site.connect({ will: { topic: `wills/${at}`, payload: Buffer.from("offline"), qos: 1 } });
        client.end(true);
      });
      await done;
    },
  },
  {
    name: "create persistent sessions",
    run: (site, size) =>
      inWindow(size / 10, async (at) =>
        (await site.subscriber(`commands/${at}/#`, { clientId: `device-${at}`, ...persistent })).endAsync(),
      ),
  },
  {
    name: "queue expiring commands",
    run: (site, size) =>
      site.publish(size, (at) => `commands/${at % (size / 10)}/set`, { properties: { messageExpiryInterval: 3600 } }),
  },
];

const extensionJobs: readonly FeatureJob[] = [
  {
    name: "delay by a second",
    async run(site, size) {
      const done = received([await site.subscriber("late/#")], size / 10);
      await site.publish(size / 10, (at) => `$delayed/1/late/${at % 100}`);
      await done;
    },
  },
  {
    name: "append to a stream",
    prepare: (site) => site.api("PUT", "/streams/history", { filter: "plant/#" }),
    run: (site, size) => site.publish(size, (at) => `plant/${at % 100}`),
  },
  { name: "replay a stream", run: (site, size) => read(site, "$stream/history@earliest", size) },
  { name: "read a stream in a group", run: (site, size) => read(site, "$share/g/$stream/history@earliest", size) },
  {
    name: "work off a queue",
    prepare: (site) => site.api("PUT", "/queues/jobs", { filter: "jobs/#" }),
    run: (site, size) => pass(site, size, "jobs", { filter: "$queue/jobs" }),
  },
  {
    name: "pass a rule",
    prepare: (site) =>
      site.api("POST", "/rules", {
        name: "guard",
        values: { filter: "ruled/#", refuse_unless: "payload.celsius < 500" },
      }),
    run: (site, size) => pass(site, size, "ruled"),
  },
  {
    name: "pass a local flow",
    prepare: (site) => site.api("POST", "/flows", { name: "copy", values: { from: ["in/#"], to: { topic: "'out'" } } }),
    run: (site, size) => pass(site, size, "in", { filter: "out" }),
  },
  { name: "send to a webhook", run: toWebhook },
];

export const mqttJobs: readonly FeatureJob[] = [
  ...standardJobs.map((job) => ({ ...job, hasPeer: true })),
  ...extensionJobs,
];
