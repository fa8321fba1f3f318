// Which dead letters pause a flow that several devices or tenants share.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { startHttpServer } from "../../kit/http-server.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { until } from "./bridge-site.ts";
import { startRunningBroker } from "../kit/running-broker.ts";

interface Origin {
  readonly topic: string;
  readonly publisherId: string;
  readonly tenant?: string;
}

/** Publishes bad messages and then a good message of a bystander. Returns the flow's state and the stored payloads. */
async function afterBadMessages(filter: string, count: number, originOf: (index: number) => Origin, payload: string) {
  const stored: unknown[] = [];
  await using server = await startHttpServer(({ body }) => {
    if (body.includes("bad")) return { status: 422, body: "" };
    stored.push(...(JSON.parse(body) as unknown[]));
    return { body: "" };
  });
  const folder = temporaryFolder("flow-pausing");
  mkdirSync(join(folder, "connections"));
  writeFileSync(join(folder, "connections/web.yaml"), JSON.stringify({ http: { url: server.url } }));
  const flow = { from: [filter], to: { connection: "web", body: "payload.value" } };
  writeFileSync(join(folder, "shared.yaml"), JSON.stringify(flow));
  await using running = await startRunningBroker({ flows_dir: folder, shards: 1 });
  const { broker } = running;
  const read = async () => (await broker.call("flows", null))[0];
  const isSettled = async (): Promise<boolean> => {
    const status = await read();
    return status?.state === "paused" || status?.queuedMessages === 0;
  };
  await Promise.all(Array.from({ length: count }, (_, n) => broker.publish({ ...originOf(n), payload, qos: 1 })));
  await until("the bad messages are handled", isSettled);
  await broker.publish({ topic: "data", publisherId: "bystander", payload: '{"value":"good"}', qos: 1 });
  await until("the good message is handled", isSettled);
  return [(await read())?.state, stored];
}

const rejected = '{"value":"bad"}';

const from = (topic: string, publisherId: string): Origin => ({ topic, publisherId });

const harmless: readonly (readonly [string, string, number, (index: number) => Origin])[] = [
  ["a device with several topics", "data/#", 120, (n) => from(`data/plug/${n % 4}`, "plug")],
  ["a device on the flow's only topic", "data", 120, () => from("data", "plug")],
  ["a device with random client identifiers", "data/#", 120, (n) => from("data/plug", `random${n}`)],
  ["a device, and one each of two others", "data/#", 120, (n) => from(`data/${Math.min(n, 2)}`, `c${Math.min(n, 2)}`)],
  ["the devices of a tenant", "data/#", 120, (n) => ({ ...from(`data/${n}`, `c${n}`), tenant: "acme" })],
  ["a tenant on the flow's only topic", "data", 120, (n) => ({ ...from("data", `c${n}`), tenant: "acme" })],
  ["a device that floods a new flow", "data/#", 5100, (n) => from(`data/plug/${n % 4}`, "plug")],
  ["a tenant that floods a new flow", "data/#", 5100, (n) => ({ ...from(`data/${n}`, `c${n}`), tenant: "acme" })],
];

const suspicious: typeof harmless = [
  ["three devices", "data/#", 120, (n) => from(`data/${n % 3}`, `c${n % 3}`)],
  ["three devices on the flow's only topic", "data", 120, (n) => from("data", `c${n % 3}`)],
  ["three tenants", "data/#", 120, (n) => ({ ...from("data", "plug"), tenant: `t${n % 3}` })],
  ["a gateway whose messages were never written", "data/#", 5000, (n) => from(`data/${n % 20}`, "gateway")],
];

describe("a shared flow", () => {
  for (const [cases, verb, expected] of [
    [harmless, "keeps writing", ["running", ["good"]]],
    [suspicious, "pauses", ["paused", []]],
  ] as const) {
    for (const [who, filter, count, originOf] of cases) {
      it(`${verb} after ${count} bad messages of ${who}`, async () => {
        // Thousands of rejections by the server would take too many requests.
        const payload = count > 1000 ? "not JSON" : rejected;
        assert.deepEqual(await afterBadMessages(filter, count, originOf, payload), expected);
      });
    }
  }
});
