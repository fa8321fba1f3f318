// A bridge on its fallback address, while the primary address fails in different ways and when it recovers.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BridgeSite, mosquitto, numbers, Proxy, reader, sink, source, to, until } from "./bridge-site.ts";
import type { MqttJs } from "../kit/mqttjs-client.ts";

const flows = { in: source("x/", ["down"]), out: sink("up", 0) };

/** Collects the payloads that a client receives. */
function payloadsOf({ client }: MqttJs): string[] {
  const payloads: string[] = [];
  client.on("message", (_topic, payload) => void payloads.push(payload.toString()));
  return payloads;
}

/** Publishes numbers in both directions until `isDone` returns true. Returns their count. `qos` is for `remote`. */
async function exchangeUntil(
  site: BridgeSite,
  remote: MqttJs | null,
  isDone: () => boolean,
  qos: 0 | 1 = 0,
): Promise<number> {
  let count = 0;
  await until("the primary was tried", async () => {
    const isLast = isDone();
    await remote?.client.publishAsync("down", String(count), { qos });
    await site.publish("up", String(count++));
    return isLast;
  });
  return count;
}

/** A proxy that closes all connections until its `onRequest` is replaced. */
async function failingProxy(broker: { readonly port: number }): Promise<Proxy> {
  const proxy = await Proxy.to(broker);
  proxy.onRequest = () => false;
  return proxy;
}

describe("a bridge on its fallback address", { concurrency: true }, () => {
  for (const how of ["never responds", "closes each connection", "rejects the login"] as const) {
    it(`keeps its session and every QoS 0 message while the primary ${how}`, async () => {
      await using remote = await mosquitto();
      using primary = await failingProxy(remote);
      using fallback = await Proxy.to(remote);
      await using there = await reader(remote, "up");
      await using site = await BridgeSite.started(to(remote, 5, { url: [primary.url, fallback.url] }), flows);
      await using here = await reader(site.running, "x/down");
      const [up, down] = [payloadsOf(there), payloadsOf(here)];
      let closed = 0;
      primary.onRequest = (bytes, client) => {
        client.once("close", () => closed++);
        if (how === "rejects the login") client.write(Buffer.from(bytes[8] === 5 ? "2003008700" : "20020005", "hex"));
        // The broker gets the CONNECT, like a cluster node whose responses are lost.
        return how === "never responds";
      };
      primary.isMuted = how === "never responds";
      const count = await exchangeUntil(site, there, () => closed >= (how === "never responds" ? 1 : 2));
      await until("all messages have arrived", () => [up, down].every((all) => all.includes(String(count - 1))));
      assert.deepEqual([up, down, fallback.connects.length], [numbers(count), numbers(count), 1]);
    });
  }

  for (const version of [4, 5]) {
    it(`sends each message to exactly one broker when it returns to the primary (version ${version})`, async () => {
      await using first = await mosquitto();
      await using second = await mosquitto();
      using primary = await failingProxy(first);
      await using atPrimary = await reader(first, "up");
      await using atFallback = await reader(second, "up");
      const url = [primary.url, `mqtt://127.0.0.1:${second.port}`];
      await using site = await BridgeSite.started(to(first, version, { url }), flows);
      const [before, after] = [payloadsOf(atFallback), payloadsOf(atPrimary)];
      primary.onRequest = () => true;
      const count = await exchangeUntil(site, null, () => after.length > 0);
      await until("all messages have arrived", () => before.length + after.length >= count);
      assert.deepEqual([...before, ...after], numbers(count));
    });
  }

  it("loses no message when the primary takes over the same session", async () => {
    await using remote = await mosquitto();
    using primary = await failingProxy(remote);
    using fallback = await Proxy.to(remote);
    await using there = await reader(remote, "up");
    await using site = await BridgeSite.started(to(remote, 5, { url: [primary.url, fallback.url] }), flows);
    await using here = await reader(site.running, "x/down");
    const [up, down] = [payloadsOf(there), payloadsOf(here)];
    let hasReturned = false;
    primary.onRequest = (bytes) => {
      hasReturned ||= bytes[0] === 0x30;
      return true;
    };
    // A broker may discard the QoS 0 messages that it has not yet sent on the old connection.
    const count = await exchangeUntil(site, there, () => hasReturned, 1);
    await until("all messages have arrived", () => [up, down].every((all) => all.includes(String(count - 1))));
    assert.deepEqual(
      [[...new Set(up)], [...new Set(down)], fallback.connects.length],
      [numbers(count), numbers(count), 1],
    );
  });
});
