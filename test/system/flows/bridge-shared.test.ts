// Flows in both directions on one connection with an exact client identifier.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  BridgeSite,
  durable,
  mosquitto,
  numbers,
  Proxy,
  reader,
  sink,
  source,
  take,
  to,
  until,
} from "./bridge-site.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { startRunningBroker } from "../kit/running-broker.ts";

describe("bridging the same topics in both directions does not loop", () => {
  for (const [name, start] of Object.entries({ mosquitto, Akasa: () => startRunningBroker({ shards: 1 }) })) {
    for (const version of [3, 4, 5]) {
      it(`with ${name} and version ${version}`, async () => {
        await using remote = await start();
        // The hop limit alone would not prevent the loop.
        const flows = {
          in: { source: { connection: "hq", topics: ["line/#"] }, to: { max_hops: 9 } },
          out: { from: ["line/#"], to: { connection: "hq", max_hops: 9 } },
        };
        await using site = await BridgeSite.started(to(remote, version), flows, { shards: version === 5 ? 2 : 1 });
        await using there = await reader(remote, "line/#");
        await using here = await reader(site.running, "line/#");
        for (const [index, client] of [here, there, here, there].entries()) {
          await client.client.publishAsync("line/a", String(index), { qos: 1, retain: true });
          for (const side of [here, there]) {
            const { text, packet } = await side.next();
            assert.deepEqual([text, packet.retain], [String(index), true]);
          }
        }
        await until("the messages that were not sent back count as filtered", async () => {
          const out = await site.status("out");
          return out?.written === 2 && out.filtered === 2;
        });
      });
    }
  }
});

for (const version of [4, 5]) {
  describe(`a bridge to mosquitto with version ${version}`, () => {
    it("sends the backlogs of several flows within one in-flight limit", async () => {
      await using remote = await mosquitto();
      using proxy = await Proxy.to(remote);
      await using there = await MqttJs.connected(remote, 5);
      await there.client.subscribeAsync("#", { qos: 0 });
      const flows = { a: sink("a", 2), b: sink("b", 2), c: sink("c", 1), d: sink("d", 0) };
      await using site = await BridgeSite.started(to(remote, version, { url: proxy.url, max_inflight: 20 }), flows);
      await Promise.all(numbers(300).flatMap((number) => Object.keys(flows).map((one) => site.publish(one, number))));
      const received = await take(there, 1200);
      for (const topic of Object.keys(flows)) {
        const own = received.filter((message) => message.startsWith(topic)).map((message) => message.slice(2));
        assert.deepEqual(own, numbers(300));
      }
      assert.equal(proxy.connects.length, 1);
    });

    it("delivers a message once to each flow whose filter matches", async () => {
      await using remote = await mosquitto(["allow_duplicate_messages true"]);
      const partial = version === 5 ? { z: source("z/", ["+/b"]) } : {};
      const flows = { x: source("x/", ["a/#", "a/+"]), y: source("y/", ["a/b"]), ...partial };
      await using site = await BridgeSite.started(to(remote, version), flows);
      await using there = await MqttJs.connected(remote, 5);
      const readers = await Promise.all(Object.keys(flows).map((name) => reader(site.running, `${name}/#`)));
      for (const text of ["same", "same", "end"]) await there.client.publishAsync("a/b", text, { qos: 1 });
      for (const client of readers) {
        await using here = client;
        assert.deepEqual(
          (await take(here, 3)).map((one) => one.slice(6)),
          ["same", "same", "end"],
        );
      }
    });

    it("queues the messages of a paused source, and keeps serving the other flows", async () => {
      await using remote = await mosquitto();
      const flows = { x: source("x/", ["a"], { paused: true }), y: source("y/", ["a"]) };
      await using site = await BridgeSite.started(to(remote, version), flows);
      await using there = await MqttJs.connected(remote, 5);
      await using here = await reader(site.running, "+/a");
      for (const number of numbers(100)) await there.client.publishAsync("a", number, { qos: 1 });
      assert.deepEqual(
        await take(here, 100),
        numbers(100).map((number) => `y/a ${number}`),
      );
      await site.running.broker.call("setFlowPaused", { flow: "x", paused: false });
      assert.deepEqual(
        await take(here, 100),
        numbers(100).map((number) => `x/a ${number}`),
      );
    });

    it("leaves messages at the remote broker while a source queue is full, and keeps sending", async () => {
      await using remote = await mosquitto();
      const full = source("x/", ["a"], { paused: true, queue: { messages: 5 } });
      await using site = await BridgeSite.started(to(remote, version), {
        x: full,
        y: source("y/", ["a"]),
        out: sink("o"),
      });
      await using there = await reader(remote, "o");
      await using x = await reader(site.running, "x/a");
      await using y = await reader(site.running, "y/a");
      for (const number of numbers(60)) await there.client.publishAsync("a", number, { qos: 1 });
      await until("the flow reports it", async () => (await site.status("y"))?.error === "the queue of flow x is full");
      for (const number of numbers(50)) await site.publish("o", number);
      assert.equal((await take(there, 50)).at(-1), "o 49");
      await site.running.broker.call("setFlowPaused", { flow: "x", paused: false });
      assert.deepEqual(
        await take(x, 60),
        numbers(60).map((number) => `x/a ${number}`),
      );
      assert.deepEqual(
        await take(y, 60),
        numbers(60).map((number) => `y/a ${number}`),
      );
    });

    it("gives the backlog of a resumed session to every flow, even if its file is invalid", async () => {
      await using remote = await mosquitto();
      const flows = { x: source("x/", ["a"], { paused: true }), y: source("y/", ["b"]) };
      await using site = await BridgeSite.started(to(remote, version), flows, durable());
      await site.stop();
      await using there = await MqttJs.connected(remote, 5);
      for (const number of numbers(30)) {
        for (const topic of ["a", "b"]) await there.client.publishAsync(topic, number, { qos: 1 });
      }
      site.write("y", { source: "typo" });
      await site.start();
      await until("both are queued", async () => (await site.status("y"))?.queuedMessages === 30);
      await using x = await reader(site.running, "x/#");
      await using y = await reader(site.running, "y/#");
      site.write("x", source("x/", ["a"]));
      site.write("y", flows.y);
      assert.deepEqual(
        await take(x, 30),
        numbers(30).map((number) => `x/a ${number}`),
      );
      assert.deepEqual(
        await take(y, 30),
        numbers(30).map((number) => `y/b ${number}`),
      );
    });

    it("loses no QoS 2 message whose packet identifier the remote session still holds", async () => {
      await using remote = await mosquitto();
      using proxy = await Proxy.to(remote);
      await using there = await reader(remote, "a");
      await using site = await BridgeSite.started(to(remote, version, { url: proxy.url }), { a: sink("a", 2) });
      // The broker holds the first message, and never gets its PUBREL. The flow does not send that message again.
      proxy.onResponse = (bytes) => bytes[0] !== 0x50;
      await site.publish("a", "held");
      await site.logs("bridge connected", 2);
      await site.stop();
      proxy.onResponse = () => true;
      await site.start();
      await site.publish("a", "new");
      const received = await take(there, 2);
      while (received.at(-1) === "a held") received.push(...(await take(there, 1)));
      assert.deepEqual([received[0], received.at(-1)], ["a held", "a new"]);
    });
  });
}

describe("a bridge", () => {
  it("keeps its connection and loses nothing while flows are added, changed and removed", async () => {
    await using remote = await mosquitto();
    using proxy = await Proxy.to(remote);
    const flows = { x: source("x/", ["a/b"]), gone: source("g/", ["a/#"]), out: sink("o") };
    await using site = await BridgeSite.started(to(remote, 5, { url: proxy.url }), flows);
    await using there = await reader(remote, "o");
    await using here = await reader(site.running, "x/#");
    site.write("x", { ...flows.x, timeout_seconds: 29 });
    site.write("out", { ...flows.out, timeout_seconds: 29 });
    site.write("gone", null);
    site.write("z", source("z/", ["c"]));
    let count = 0;
    const send = async (): Promise<void> => {
      await there.client.publishAsync("a/b", String(count), { qos: 1 });
      await site.publish("o", String(count++));
    };
    await until("all changes apply", async () => {
      await send();
      const log = await site.running.logged();
      const started = log.filter(({ message }) => message === "flow started").length;
      return (
        started === 6 && log.some(({ message, fields }) => /source connected/.test(message) && fields["flow"] === "z")
      );
    });
    await send();
    assert.deepEqual(
      await take(here, count),
      numbers(count).map((number) => `x/a/b ${number}`),
    );
    assert.deepEqual(
      await take(there, count),
      numbers(count).map((number) => `o ${number}`),
    );
    assert.equal(proxy.connects.length, 1);
  });

  it("serves two connection files with the same remote session on one connection", async () => {
    await using remote = await mosquitto();
    using proxy = await Proxy.to(remote);
    const connection = to(remote, 4, { url: proxy.url });
    await using site = await BridgeSite.started(connection, { in: source("", ["a"]) });
    await using there = await reader(remote, "b");
    await using here = await reader(site.running, "a");
    site.write("connections/copy", { mqtt: connection });
    site.write("out", { from: ["b"], to: { connection: "copy" } });
    await site.logs("bridge duplicates another connection; using that connection");
    await site.publish("b", "up");
    await there.client.publishAsync("a", "down", { qos: 1 });
    assert.deepEqual([await take(there, 1), await take(here, 1)], [["b up"], ["a down"]]);
    assert.equal(proxy.connects.length, 1);
  });

  it("leaves the remote session as it is when its last flows are removed", async () => {
    await using remote = await mosquitto();
    using proxy = await Proxy.to(remote);
    const flows = { in: source("", ["a"]), out: sink("b") };
    await using site = await BridgeSite.started(to(remote, 4, { url: proxy.url }), flows);
    await using there = await MqttJs.connected(remote, 5);
    await using here = await reader(site.running, "a");
    const disconnected = Promise.withResolvers<void>();
    proxy.onRequest = (_bytes, client) => Boolean(client.once("close", disconnected.resolve));
    for (const name of ["out", "in"]) site.write(name, null);
    await disconnected.promise;
    await there.client.publishAsync("a", "removed", { qos: 1 });
    site.write("in", flows.in);
    await site.subscribed("in", 2);
    await there.client.publishAsync("a", "restored", { qos: 1 });
    assert.deepEqual(await take(here, 1), ["a removed"]);
  });

  for (const when of ["running", "stopped"]) {
    it(`keeps the messages of a flow that still names a connection file renamed while ${when}`, async () => {
      await using remote = await mosquitto();
      const flows = { in: source("", ["a"]), out: sink("b") };
      await using site = await BridgeSite.started(to(remote, 4), flows, durable());
      await using there = await MqttJs.connected(remote, 5);
      if (when === "stopped") await site.stop();
      site.write("connections/renamed", { mqtt: to(remote, 4) });
      site.write("connections/hq", null);
      site.write("out", { from: ["b"], to: { connection: "renamed" } });
      if (when === "stopped") await site.start();
      await site.logs("bridge connected", when === "stopped" ? 1 : 2);
      for (const number of numbers(5)) await there.client.publishAsync("a", number, { qos: 1 });
      await until("the flow has all messages", async () => {
        const { written = 0, queuedMessages = 0 } = (await site.status("in")) ?? {};
        return written + queuedMessages >= 5;
      });
      const warnings = (await site.running.logged()).filter(({ message }) => message.includes("in no source.topics"));
      assert.deepEqual(warnings, []);
    });
  }

  it("does not let the backlog of one flow starve another flow", async () => {
    await using remote = await mosquitto();
    await using there = await MqttJs.connected(remote, 5);
    await there.client.subscribeAsync("#", { qos: 0 });
    const batch = { messages: 500, milliseconds: 60_000 };
    const flows = { bulk: { ...sink("bulk"), batch }, alarm: { ...sink("alarm"), batch: { messages: 1 } } };
    await using site = await BridgeSite.started(to(remote, 4, { max_inflight: 1 }), flows);
    await Promise.all([...numbers(500).map((number) => site.publish("bulk", number)), site.publish("alarm", "!")]);
    assert.ok((await take(there, 501)).indexOf("alarm !") < 499);
  });

  it("finds a packet above the size limit on its own connection, and keeps its session", async () => {
    await using remote = await mosquitto(["max_packet_size 1000"]);
    using proxy = await Proxy.to(remote);
    const flows = { x: source("x/", ["in"]), a: sink("a"), b: sink("b") };
    const connection = to(remote, 4, { url: proxy.url, send_retained: true });
    await using site = await BridgeSite.started(connection, flows);
    await using there = await reader(remote, "+");
    await using here = await reader(site.running, "x/#");
    const [large, medium] = ["x".repeat(2000), "y".repeat(500)];
    await Promise.all([site.publish("a", large, true), site.publish("b", large), site.publish("b", medium)]);
    await there.client.publishAsync("in", "meanwhile", { qos: 1 });
    await until("the medium message is written", async () => (await site.status("b"))?.written === 1);
    await until("the large message is rejected", async () => ((await site.status("a"))?.dead ?? 0) >= 1);
    assert.equal((await site.status("b"))?.dead, 1);
    assert.deepEqual(await take(here, 1), ["x/in meanwhile"]);
    for (const message = `b ${medium}`; (await take(there, 1))[0] !== message;);
    // The clean session flag, and the client identifier.
    const logins = new Set(proxy.connects.map((bytes) => `${(bytes[9] ?? 0) & 2} ${bytes.subarray(14).toString()}`));
    assert.deepEqual([...logins], ["0 plant1"]);
  });

  it("is tested on its live connection", async () => {
    await using remote = await mosquitto();
    using proxy = await Proxy.to(remote);
    await using site = await BridgeSite.started(to(remote, 5, { url: proxy.url }), { x: source("x/", ["a"]) });
    assert.equal(await site.running.broker.call("testConnection", { connection: "hq" }), "");
    assert.equal(proxy.connects.length, 1);
  });

  it("is tested without flows, and leaves the messages of its session untouched", async () => {
    await using remote = await mosquitto();
    const flow = source("x/", ["a"]);
    await using site = await BridgeSite.started(to(remote, 5), { x: flow });
    await site.stop();
    await using there = await MqttJs.connected(remote, 5);
    await there.client.publishAsync("a", "queued", { qos: 1 });
    site.write("x", null);
    await site.start();
    assert.equal(await site.running.broker.call("testConnection", { connection: "hq" }), "");
    await using here = await reader(site.running, "x/#");
    site.write("x", flow);
    assert.deepEqual(await take(here, 1), ["x/a queued"]);
  });

  it("receives the QoS 2 messages of a session that another program created", async () => {
    await using remote = await mosquitto();
    {
      await using old = await MqttJs.connected(remote, 4, { clientId: "plant1", clean: false });
      await old.client.subscribeAsync("a", { qos: 2 });
      await old.client.endAsync();
    }
    await using there = await MqttJs.connected(remote, 5);
    for (const number of numbers(50)) await there.client.publishAsync("a", number, { qos: 2 });
    await using site = await BridgeSite.started(to(remote, 4), { x: source("x/", ["a"], { paused: true }) });
    await using here = await reader(site.running, "x/#");
    await site.running.broker.call("setFlowPaused", { flow: "x", paused: false });
    assert.deepEqual(
      await take(here, 50),
      numbers(50).map((number) => `x/a ${number}`),
    );
  });
});

for (const [kind, identity] of Object.entries({ shared: {}, own: { remote_client_id: null } })) {
  describe(`the remote subscriptions of a source with its ${kind} connection`, () => {
    for (const version of [4, 5]) {
      it(`bring retained messages only for a new filter, with version ${version}`, async () => {
        await using remote = await mosquitto();
        using proxy = await Proxy.to(remote);
        await using there = await MqttJs.connected(remote, 5);
        for (const topic of ["a", "b"]) await there.client.publishAsync(topic, "kept", { qos: 1, retain: true });
        const connection = to(remote, version, { ...identity, url: proxy.url });
        await using site = await BridgeSite.started(connection, { x: source("x/", ["a"]) }, durable());
        /** The messages since the start, after one that follows every retained message. */
        const written = async (text: string): Promise<number | undefined> => {
          await using here = await reader(site.running, "x/a");
          await there.client.publishAsync("a", text, { qos: 1 });
          while ((await here.next()).text !== text);
          await until("the queue is empty", async () => (await site.status("x"))?.queuedMessages === 0);
          return (await site.status("x"))?.written;
        };
        const counts = async (text: string, expected: number): Promise<void> => {
          await written(text);
          await until("it is counted", async () => ((await site.status("x"))?.written ?? 0) >= expected);
          assert.equal((await site.status("x"))?.written, expected);
        };
        await counts("first", 2);
        await site.stop();
        await site.start();
        await site.subscribed("x");
        proxy.cut();
        await site.subscribed("x", 2);
        await counts("after a restart and a reconnect", 1);
        await site.stop();
        site.write("x", source("x/", ["a", "b"]));
        await site.start();
        await site.subscribed("x");
        await counts("after a new filter", 2);
      });
    }

    it("are made again if the session was lost, even if the CONNACK that said so was lost too", async () => {
      await using first = await mosquitto();
      await using second = await mosquitto();
      await using there = await MqttJs.connected(second, 5);
      await there.client.publishAsync("a", "kept", { qos: 1, retain: true });
      const proxy = await Proxy.to(first);
      const { url } = proxy;
      await using site = await BridgeSite.started(to(first, 4, { ...identity, url }), { x: source("x/", ["a"]) });
      await using here = await reader(site.running, "x/#");
      await using before = await MqttJs.connected(first, 5);
      await before.client.publishAsync("a", "live", { qos: 1 });
      assert.deepEqual(await take(here, 1), ["x/a live"]);
      proxy[Symbol.dispose]();
      using next = await Proxy.to(second, Number(new URL(url).port));
      next.onResponse = () => next.connects.length > 1;
      assert.deepEqual(await take(here, 1), ["x/a kept"]);
    });

    it("lose a filter that was removed while the broker was stopped", async () => {
      await using remote = await startRunningBroker({ shards: 1 });
      const flows = { x: source("x/", ["old/#", "line/#"]) };
      await using site = await BridgeSite.started(to(remote, 4, identity), flows, durable());
      const outcome = async (topic: string): Promise<string> => (await remote.broker.publish({ topic })).outcome;
      await until("the filter is routed", async () => (await outcome("old/1")) === "matched");
      await site.stop();
      site.write("x", source("x/", ["line/#"]));
      await site.start();
      await until("the filter is gone", async () => (await outcome("old/1")) === "unmatched");
      assert.equal(await outcome("line/1"), "matched");
    });
  });
}
