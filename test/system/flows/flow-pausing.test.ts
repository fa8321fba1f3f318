// Dead letters do not pause a flow that several devices or tenants share.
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

describe("a shared flow", () => {
  for (const [who, filter, originOf] of [
    ["three devices", "data/#", (n: number) => from(`data/${n % 3}`, `c${n % 3}`)],
    ["three tenants on its only topic", "data", (n: number) => ({ ...from("data", "plug"), tenant: `t${n % 3}` })],
  ] as const) {
    it(`keeps writing after the bad messages of ${who}`, async () => {
      assert.deepEqual(await afterBadMessages(filter, 120, originOf, rejected), ["running", ["good"]]);
    });
  }
});
