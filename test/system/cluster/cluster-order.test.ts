import assert from "node:assert/strict";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { type HttpServer, startHttpServer } from "../../kit/http-server.ts";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { type ClusterSite, eventually, oneMachine, TestCluster } from "./cluster-processes.ts";

const clean = { clean: true, properties: { sessionExpiryInterval: 0 } } as const;

const names = ["a", "b", "c"];

interface FlowItem {
  readonly name: string;
  readonly node: string;
  readonly state: string;
  readonly queuedMessages: number;
}

describe("retained messages and flows on three nodes", () => {
  const flows = join(temporaryFolder("cluster-order"), "flows");
  let cluster: TestCluster | null = null;
  let site: ClusterSite;
  let sink: HttpServer;
  let reason = "";
  /** The number of messages published to the flows so far. */
  let published = 0;

  /** Replaces the file atomically. */
  const writeFlow = (name: string, text: string): void => {
    writeFileSync(join(flows, "draft"), text);
    renameSync(join(flows, "draft"), join(flows, `${name}.yaml`));
  };
  const flowText = (path: string): string =>
    `from: [readings]\nto: { connection: sink, path: /${path} }\nbatch: { milliseconds: 10 }\n`;

  before(async () => {
    sink = await startHttpServer(() => ({ body: "{}" }));
    try {
      mkdirSync(join(flows, "connections"), { recursive: true });
      writeFileSync(join(flows, "connections", "sink.yaml"), `http: { url: "${sink.url}" }`);
      for (const name of names) writeFlow(name, flowText(name));
      site = await oneMachine(3);
      const at: ClusterSite["at"] = (node, argv) =>
        node === null ? argv : ["env", `AKASA_FLOWS_DIR=${flows}`, ...argv];
      cluster = await TestCluster.start({ ...site, at }, 20);
    } catch (error) {
      if (!(error instanceof SkipTest)) throw error;
      reason = error.message;
    }
  });
  after(async () => {
    await cluster?.[Symbol.asyncDispose]();
    await sink[Symbol.asyncDispose]();
  });

  const test = (name: string, body: (nodes: TestCluster) => Promise<void>): void =>
    void it(name, async (context: TestContext) => {
      const nodes = cluster;
      if (nodes === null) context.skip(reason);
      else await nodes.inTime(() => body(nodes));
    });

  const api = async (method: string, path: string, body: object | null = null): Promise<string> => {
    const type = body === null ? {} : { "content-type": "application/json" };
    const headers = { authorization: `Bearer ${cluster?.key}`, ...type };
    const response = await fetch(`http://${site.http}/api/v1${path}`, {
      method,
      headers,
      body: body && JSON.stringify(body),
    });
    const text = await response.text();
    assert.ok(response.ok, text);
    return text;
  };
  const list = async (): Promise<readonly FlowItem[]> =>
    (JSON.parse(await api("GET", "/flows")) as { items: FlowItem[] }).items;

  /** Waits until each node has one flow, and returns the flows in node order. */
  const spread = (): Promise<readonly FlowItem[]> =>
    eventually(async () => {
      const items = (await list()).filter(({ state }) => state !== "orphaned");
      const byNode = site.nodes.flatMap((node) => items.find((item) => item.node === node) ?? []);
      assert.deepEqual([items.length, byNode.length], [3, 3], JSON.stringify(items));
      return byNode;
    });

  /** Publishes numbered messages through the last node for as long as `work` runs. */
  const whilePublishing = async <Result>(nodes: TestCluster, work: () => Promise<Result>): Promise<Result> => {
    await using client = await nodes.client(2, clean);
    let isWorking = true;
    const publish = async (): Promise<void> => {
      do await client.client.publishAsync("readings", String(published++), { qos: 1 });
      while (isWorking);
    };
    const [result] = await Promise.all([work().finally(() => (isWorking = false)), publish()]);
    return result;
  };

  const written = (path: string): readonly { readonly id: number; readonly payload: string }[] =>
    sink.requests
      .filter((request) => request.path === `/${path}`)
      .flatMap(({ body }) => JSON.parse(body) as { id: number; payload: string }[]);

  /** Waits until the sink has every message once, in order and with unique IDs. */
  const expectAllWritten = async (path: string): Promise<void> => {
    await eventually(() => assert.equal(written(path).at(-1)?.payload, String(published - 1)));
    const messages = written(path);
    assert.deepEqual(messages.filter(({ payload }, index) => payload !== String(index)).slice(0, 3), []);
    assert.equal(new Set(messages.map(({ id }) => id)).size, messages.length);
  };

  test("flows spread over the nodes, and write every message once and in order", async (nodes) => {
    await whilePublishing(nodes, spread);
    for (const name of names) await expectAllWritten(name);
  });

  test("the last acknowledged retained message wins, although its node was paused", async (nodes) => {
    await using first = await nodes.client(0, clean);
    await using second = await nodes.client(1, clean);
    await using third = await nodes.client(2, clean);
    const frozen = nodes.node(2).process;
    const retain = { qos: 1, retain: true } as const;
    const topics = ["valve/1", "valve/2", "valve/3", "valve/4"];
    for (const topic of topics) {
      await frozen.pause();
      await first.client.publishAsync(topic, "open", retain);
      await second.client.publishAsync(topic, "half", retain);
      const closed = third.client.publishAsync(topic, "closed", retain);
      frozen.signal("SIGCONT");
      await closed;
    }
    for (const reader of [first, second, third]) {
      await eventually(async () => {
        await reader.client.subscribeAsync("valve/+");
        const texts = (await reader.receive(topics.length)).map(({ text }) => text);
        assert.deepEqual(new Set(texts), new Set(["closed"]));
      });
    }
  });

  test("a flow on another node is renamed, and its queue is moved, without losing a message", async (nodes) => {
    const name = (await spread())[1]?.name ?? "";
    await api("POST", `/flows/${name}/pause`);
    await whilePublishing(nodes, async () => {
      writeFlow(name, `${flowText(name)}paused: true\n`);
      renameSync(join(flows, `${name}.yaml`), join(flows, "renamed.yaml"));
      await eventually(async () => assert.ok((await spread()).some((flow) => flow.name === "renamed")));
      await eventually(() => api("POST", `/flows/${name}/move`, { to: "renamed" }));
      await api("POST", "/flows/renamed/resume");
      await eventually(async () => assert.ok((await spread()).every(({ state }) => state === "running")));
    });
    for (const path of names) await expectAllWritten(path);
  });

  /** The flows of the first two nodes, and the number of requests before these flows were paused. */
  let paused: readonly string[] = [];
  let requests = 0;

  const expectPaused = (): Promise<void> =>
    eventually(async () => {
      const states = (await list()).filter(({ name }) => paused.includes(name)).map(({ state }) => state);
      assert.deepEqual(states, ["paused", "paused"]);
    });

  test("paused flows stay paused when their nodes fail", async (nodes) => {
    paused = (await spread()).slice(0, 2).map(({ name }) => name);
    await eventually(async () => assert.ok((await list()).every(({ queuedMessages }) => queuedMessages === 0)));
    for (const name of paused) await api("POST", `/flows/${name}/pause`);
    requests = sink.requests.length;
    await whilePublishing(nodes, async () => {
      await Promise.all([nodes.kill(0), nodes.kill(1)]);
      await expectPaused();
    });
  });

  test("paused flows return with their nodes, and write their queues once they are resumed", async (nodes) => {
    await Promise.all([nodes.startNode(0), nodes.startNode(1)]);
    await spread();
    await expectPaused();
    assert.equal(new Set(sink.requests.slice(requests).map(({ path }) => path)).size, 1);
    for (const name of paused) await eventually(() => api("POST", `/flows/${name}/resume`));
    for (const path of names) await expectAllWritten(path);
  });
});
